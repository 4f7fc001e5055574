package cause

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apiserver/pkg/authentication/serviceaccount"
	"k8s.io/component-helpers/auth/rbac/validation"
	"sigs.k8s.io/yaml"

	"github.com/proa-project/proa/internal/diagnose/explain"
	"github.com/proa-project/proa/internal/kube/observation"
)

// deniedRequests explains the API requests that are still denied. Those that the logs report as errors form one suspect
// and the rest another, so that the Role for a crash includes nothing that the application merely probes for.
func (e *engine) deniedRequests(r explain.Report, denied []observation.Observation) (all []suspect) {
	var reported, others []observation.Observation
	for _, seen := range denied {
		if seen.Request.ServiceAccount != cmp.Or(r.Pod.Spec.ServiceAccountName, "default") { // any pod can take a Job's label
			continue
		}
		if slices.ContainsFunc(slices.Collect(maps.Values(r.Logs)), func(log []string) bool {
			w, _ := weighLog(suspect{clues: []string{seen.Request.Resource + seen.Request.Path}}, log)
			return w == confirmed
		}) {
			reported = append(reported, seen)
		} else {
			others = append(others, seen)
		}
	}
	if len(reported) > 0 {
		all = append(all, e.deniedGroup(r.Pod, reported))
	}
	if len(others) > 0 {
		s := e.deniedGroup(r.Pod, others)
		if s.common = len(reported) > 0; !s.common {
			s.clues = append(s.clues, "forbidden", "403")
		}
		all = append(all, s)
	}
	return all
}

func (e *engine) deniedGroup(p *v1.Pod, denied []observation.Observation) suspect {
	s, latest := suspect{seen: denied[0]}, denied[0].Request
	account := rbacv1.Subject{Kind: rbacv1.ServiceAccountKind, Namespace: p.Namespace, Name: latest.ServiceAccount}
	texts, rules := sets.New[string](), map[string][]rbacv1.PolicyRule{}
	for _, seen := range denied {
		r := seen.Request
		texts.Insert(r.String())
		s.clues = append(s.clues, r.Resource+r.Path)
		if isGrantable(r) {
			rules[r.Namespace] = append(rules[r.Namespace], ruleFor(p, r))
		}
	}
	s.Reason, s.What = "APIRequestDenied", "is forbidden to "+explain.Enumerate(sets.List(texts))
	near, correction := e.nearBindings(p, account, latest)
	s.Because = lines(fmt.Sprintf("no role of its service account %s/%s allows that", account.Namespace, account.Name), near)
	var objects []any
	for _, namespace := range slices.Sorted(maps.Keys(rules)) {
		objects = append(objects, grant(account, namespace, compactRules(rules[namespace]))...)
	}
	if len(objects) > 0 {
		s.Remedy, s.Manifest = "if the application should have this access, apply this role and binding", manifestOf(objects...)
		if correction != "" {
			s.Remedy = correction + "\notherwise, " + s.Remedy
		}
		if account.Name == "default" {
			s.Remedy += "; they apply to every pod in the namespace that sets no serviceAccountName"
		}
	}
	return s
}

var plainRequest = regexp.MustCompile(`^[\w.:/@-]*$`)

// isGrantable reports whether a rule for r would allow only r. A pod can request the resource "*" to invite a wildcard.
func isGrantable(r observation.Request) bool {
	return r.Verb != "" && plainRequest.MatchString(r.Verb+r.Group+r.Resource+r.Namespace+r.Name+r.Path)
}

func ruleFor(p *v1.Pod, r observation.Request) rbacv1.PolicyRule {
	if r.Path != "" {
		return rbacv1.PolicyRule{Verbs: []string{r.Verb}, NonResourceURLs: []string{r.Path}}
	}
	rule := rbacv1.PolicyRule{Verbs: []string{r.Verb}, APIGroups: []string{r.Group}, Resources: []string{r.Resource}}
	resource, _, _ := strings.Cut(r.Resource, "/")
	perReplica := p.GenerateName != "" && (resource == "pods" && r.Name == p.Name || resource == "nodes" && r.Name == p.Spec.NodeName)
	if r.Name != "" && !perReplica {
		rule.ResourceNames = []string{r.Name}
	}
	return rule
}

// compactRules merges the rules that differ only in their verbs.
func compactRules(rules []rbacv1.PolicyRule) (compact []rbacv1.PolicyRule) {
	byTarget := map[string]rbacv1.PolicyRule{}
	for _, r := range rules {
		target := fmt.Sprint(r.APIGroups, r.Resources, r.ResourceNames, r.NonResourceURLs)
		r.Verbs = sets.List(sets.New(r.Verbs...).Insert(byTarget[target].Verbs...))
		byTarget[target] = r
	}
	for _, target := range slices.Sorted(maps.Keys(byTarget)) {
		compact = append(compact, byTarget[target])
	}
	return compact
}

// grant returns a Role and a RoleBinding or, if namespace is "", their cluster-wide forms, which have the same fields.
func grant(account rbacv1.Subject, namespace string, rules []rbacv1.PolicyRule) []any {
	role, version := roles.Kind, rbacv1.SchemeGroupVersion.String()
	if namespace == "" {
		role = clusterRoles.Kind
	}
	meta := metav1.ObjectMeta{Namespace: namespace, Name: proposedName(account.Name, account, rules)}
	return []any{
		rbacv1.Role{TypeMeta: metav1.TypeMeta{APIVersion: version, Kind: role}, ObjectMeta: meta, Rules: rules},
		rbacv1.RoleBinding{
			TypeMeta: metav1.TypeMeta{APIVersion: version, Kind: role + "Binding"}, ObjectMeta: meta,
			RoleRef: rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: role, Name: meta.Name}, Subjects: []rbacv1.Subject{account},
		},
	}
}

// nearBindings describes the bindings that seem meant to allow a request, and how to correct the likeliest one. The
// account's own bindings come first, because another account's may belong to an unrelated application.
func (e *engine) nearBindings(p *v1.Pod, account rbacv1.Subject, r observation.Request) (because, remedy string) {
	var dangling, outOfScope, insufficient, foreign string
	bound := sets.New[string]()
	check := func(b Resource, roleRef rbacv1.RoleRef, subjects []rbacv1.Subject) {
		subject, found := nearestSubject(account, b.GetNamespace(), subjects)
		if !found || subject != account && isBuiltInBinding(b) { // never suggest a controller's identity
			return
		}
		binding, role := refOf(b).From(p.Namespace), clusterRoles.ref("", roleRef.Name)
		if roleRef.Kind == roles.Kind {
			role = roles.ref(b.GetNamespace(), roleRef.Name)
		}
		rules, absent := e.rulesOfRole(role)
		own, inScope := subject == account, b.GetNamespace() == "" || b.GetNamespace() == r.Namespace
		switch covers, _ := validation.Covers(rules, []rbacv1.PolicyRule{ruleFor(p, r)}); {
		case absent && !inScope: // creating the role would not allow the request
		case own && absent:
			dangling = cmp.Or(dangling, fmt.Sprintf("%s refers to the %s %q, which does not exist", binding, role.Kind, role.Name))
			remedy = cmp.Or(remedy, fmt.Sprintf("create the missing role, or recreate %s with the right roleRef", binding))
		case own && covers && !inScope:
			outOfScope = cmp.Or(outOfScope, fmt.Sprintf("%s applies only within namespace %s", binding, b.GetNamespace()))
		case own && !covers:
			bound.Insert(role.From(p.Namespace))
		case !own && covers && inScope:
			foreign = cmp.Or(foreign, fmt.Sprintf("%s allows it for service account %s/%s", binding, subject.Namespace, subject.Name))
		}
	}
	// Only RoleBindings in the request's namespace apply, but they are often created in the pod's by mistake.
	for _, namespace := range slices.Compact([]string{cmp.Or(r.Namespace, p.Namespace), p.Namespace}) {
		for _, b := range (kind[*rbacv1.RoleBinding]{Group: rbacv1.GroupName, Kind: "RoleBinding"}).hints(e, namespace) {
			check(b, b.RoleRef, b.Subjects)
		}
	}
	for _, b := range (kind[*rbacv1.ClusterRoleBinding]{Group: rbacv1.GroupName, Kind: "ClusterRoleBinding"}).hints(e, "") {
		check(b, b.RoleRef, b.Subjects)
	}
	if len(bound) > 0 {
		insufficient = "it is bound to " + explain.Enumerate(sets.List(bound))
	}
	if foreign != "" && dangling == "" && outOfScope == "" {
		remedy = "if that binding is meant for this pod, correct the pod's serviceAccountName or the binding's subject"
	}
	return lines(insufficient, dangling, outOfScope, foreign), remedy
}

// nearestSubject returns account if the subjects of a binding in namespace include it, and otherwise the first service
// account that could be mistaken for it. It ignores cluster-wide groups, which say nothing about one application.
func nearestSubject(account rbacv1.Subject, namespace string, subjects []rbacv1.Subject) (nearest rbacv1.Subject, found bool) {
	for _, s := range subjects {
		s.Namespace = cmp.Or(s.Namespace, namespace)
		switch {
		case s == account,
			s.Kind == rbacv1.UserKind && serviceaccount.MatchesUsername(account.Namespace, account.Name, s.Name),
			s.Kind == rbacv1.GroupKind && s.Name == serviceaccount.MakeNamespaceGroupName(account.Namespace):
			return account, true
		case !found && s.Kind == account.Kind && (s.Namespace == account.Namespace || s.Name == account.Name && s.Name != "default"):
			nearest, found = s, true
		}
	}
	return nearest, found
}

func (e *engine) rulesOfRole(ref explain.Ref) (rules []rbacv1.PolicyRule, absent bool) {
	found, known := kind[Resource]{Group: ref.Group, Kind: ref.Kind}.read(e, ref.Namespace, indexKey{name: ref.Name}, false)
	for _, role := range found {
		switch role := role.(type) {
		case *rbacv1.Role:
			rules = role.Rules
		case *rbacv1.ClusterRole:
			rules = role.Rules
		}
	}
	return rules, known && len(found) == 0
}

// proposedName derives a name from an object's contents, so that applying one proposal does not overwrite another.
func proposedName(prefix string, contents ...any) string {
	sum := sha256.Sum256([]byte(manifestOf(contents...)))
	return fmt.Sprintf("%.200s-%x", prefix, sum[:4])
}

func manifestOf(objects ...any) string {
	var documents []string
	for _, o := range objects {
		text, _ := yaml.Marshal(o) // API types always encode
		documents = append(documents, string(text))
	}
	return strings.Join(documents, "---\n")
}
