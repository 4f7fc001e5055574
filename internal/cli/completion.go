package cli

import (
	"cmp"
	"context"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/distribution/reference"
	"github.com/spf13/cobra"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proa-project/proa/internal/cluster/connect"
	"github.com/proa-project/proa/internal/cluster/control"
	"github.com/proa-project/proa/internal/cluster/datadir"
	"github.com/proa-project/proa/internal/cluster/localnode"
	"github.com/proa-project/proa/internal/controlplane/addons"
	"github.com/proa-project/proa/internal/diagnose/why"
	"github.com/proa-project/proa/internal/runtime/images"
	"github.com/proa-project/proa/internal/sys/printable"
)

// completionTimeout keeps a cluster that does not respond from blocking the shell.
const completionTimeout = 5 * time.Second

// addCompletions adds shell completion to cmd and its subcommands.
func addCompletions(cmd *cobra.Command, selected *selection) {
	pods := selected.completeFrom(podCompletions)
	flags := map[string]cobra.CompletionFunc{
		clusterFlag: completeClusters,
		"from":      completeClusters,
		"namespace": selected.completeFrom(namespaceCompletions),
		"node":      selected.completeFrom(nodeCompletions),
		"addons":    cobra.FixedCompletions([]string{addons.Ingress, addons.None}, cobra.ShellCompDirectiveNoFileComp),
	}
	switch {
	case !cmd.HasParent():
		flags[nameFlag] = completeClusters
	case hasTrait(cmd, takesPod):
		cmd.ValidArgsFunction = firstArgument(pods)
	case hasTrait(cmd, takesObject):
		cmd.ValidArgsFunction, flags["from"], flags["to"] = selected.completeFrom(objectCompletions), pods, pods
	case hasTrait(cmd, takesImages):
		cmd.ValidArgsFunction = selected.completeFrom(selected.imageCompletions)
	case hasTrait(cmd, takesLocalNodes):
		cmd.ValidArgsFunction = selected.completeFrom(localNodeCompletions)
	}
	for name, complete := range flags {
		_ = cmd.RegisterFlagCompletionFunc(name, complete) // fails if the command lacks the flag, or inherits it
	}
	for _, sub := range cmd.Commands() {
		addCompletions(sub, selected)
	}
}

func completeClusters(_ *cobra.Command, _ []string, typed string) ([]string, cobra.ShellCompDirective) {
	return offer(append(datadir.Names(), datadir.DefaultName), typed)
}

// offer returns the sorted completion candidates that start with the typed prefix.
func offer(candidates []string, typed string) ([]string, cobra.ShellCompDirective) {
	candidates = slices.DeleteFunc(candidates, func(c string) bool { return !strings.HasPrefix(c, typed) || printable.Line(c) != c })
	slices.Sort(candidates)
	return slices.Compact(candidates), cobra.ShellCompDirectiveNoFileComp
}

func firstArgument(complete cobra.CompletionFunc) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		if len(args) > 0 {
			return offer(nil, typed)
		}
		return complete(cmd, args, typed)
	}
}

// completionQuery holds the inputs for fetching completion candidates from a running cluster.
type completionQuery struct {
	*connect.Cluster
	namespace, typed string
	args             []string // those before the typed one
}

// completeFrom returns a completion function that calls list on the selected cluster. Errors yield no candidates.
func (s *selection) completeFrom(list func(context.Context, completionQuery) ([]string, error)) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		s.cmd = cmd
		cmd.SetErr(io.Discard)
		ctx, cancel := context.WithTimeout(cmd.Context(), completionTimeout)
		defer cancel()
		file, _ := cmd.Flags().GetString("kubeconfig") // not every command has these flags
		namespace, _ := cmd.Flags().GetString("namespace")
		var names []string
		if access, err := openAccess(ctx, s.find, file); err == nil && access.API != nil {
			names, _ = list(ctx, completionQuery{access, cmp.Or(namespace, metav1.NamespaceDefault), typed, args})
		}
		return offer(names, typed)
	}
}

func objectCompletions(ctx context.Context, q completionQuery) ([]string, error) {
	names, err := why.Completions(ctx, q.Cluster, q.namespace, q.args, q.typed)
	if len(q.args) > 0 {
		return names, err
	}
	pods, err := podCompletions(ctx, q)
	return append(names, pods...), err
}

func podCompletions(ctx context.Context, q completionQuery) (names []string, err error) {
	prefix := ""
	if namespace, _, qualified := strings.Cut(q.typed, "/"); qualified {
		if prefix = namespace + "/"; !slices.Contains([]string{"po", "pod", "pods"}, namespace) {
			q.namespace = namespace
		}
	}
	pods, err := q.API.CoreV1().Pods(q.namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}
	for i := range pods.Items {
		names = append(names, prefix+pods.Items[i].Name)
	}
	return names, nil
}

func namespaceCompletions(ctx context.Context, q completionQuery) (names []string, err error) {
	namespaces, err := q.API.CoreV1().Namespaces().List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}
	for i := range namespaces.Items {
		names = append(names, namespaces.Items[i].Name)
	}
	return names, nil
}

func nodeCompletions(ctx context.Context, q completionQuery) ([]string, error) {
	return q.NodeNames(ctx)
}

func localNodeCompletions(ctx context.Context, q completionQuery) (names []string, err error) {
	nodes, err := q.API.CoreV1().Nodes().List(ctx, metav1.ListOptions{LabelSelector: localnode.Label})
	if err != nil {
		return nil, err
	}
	for i := range nodes.Items {
		names = append(names, nodes.Items[i].Name)
	}
	return names, nil
}

// imageCompletions returns the image tags on this host's node. It uses short names, such as nginx:1.29, unless the user
// is typing a fully qualified name.
func (s *selection) imageCompletions(ctx context.Context, q completionQuery) (names []string, err error) {
	l, err := s.find()
	if err != nil {
		return nil, err
	}
	status, err := hostStatus(ctx, l)
	if err != nil {
		return nil, err
	}
	all, err := images.Through(q.Proxy(status.Node, control.ImageStorePath)).List(ctx)
	for _, image := range all {
		for _, tag := range image.Tags {
			if name, err := reference.ParseDockerRef(tag); err == nil && strings.HasPrefix(reference.FamiliarString(name), q.typed) {
				tag = reference.FamiliarString(name)
			}
			names = append(names, tag)
		}
	}
	return names, err
}
