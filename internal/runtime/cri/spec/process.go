package spec

import (
	"cmp"
	"slices"
	"strings"

	"github.com/opencontainers/runtime-spec/specs-go"
)

// defaultPath is the PATH of images that set none, the same as in other runtimes.
const defaultPath = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

func setProcess(in *Input, s *specs.Spec) error {
	args, err := arguments(in)
	if err != nil {
		return err
	}
	sc := in.security()
	s.Process.Args = args
	s.Process.Cwd = workingDir(in)
	s.Process.Env = environment(in)
	s.Process.Terminal = in.Config.GetTty()
	s.Process.NoNewPrivileges = sc.GetNoNewPrivs()
	score := max(int(in.Config.GetLinux().GetResources().GetOomScoreAdj()), in.Host.MinOOMScoreAdj)
	s.Process.OOMScoreAdj = &score
	return nil
}

// arguments returns the command as Kubernetes documents it: the container's command replaces the image's entrypoint and
// cmd, while args alone replace only the cmd.
func arguments(in *Input) ([]string, error) {
	command, args := in.Config.Command, in.Config.Args
	if len(command) == 0 {
		if !slices.Equal(in.Image.Entrypoint, []string{""}) { // ENTRYPOINT [""] resets the base image's entrypoint
			command = in.Image.Entrypoint
		}
		if len(args) == 0 {
			args = in.Image.Cmd
		}
	}
	out := append(append([]string{}, command...), args...)
	if len(out) == 0 {
		return nil, invalid("no command specified: neither the container nor its image has one")
	}
	return out, nil
}

func workingDir(in *Input) string {
	for _, dir := range []string{in.Config.WorkingDir, in.Image.WorkingDir} {
		if dir != "" {
			return dir
		}
	}
	return "/"
}

// environment returns the variables of the runtime, of the image and of the container. Later ones replace earlier ones.
func environment(in *Input) []string {
	env := variables{index: map[string]int{}}
	if !slices.ContainsFunc(in.Image.Env, func(v string) bool { return strings.HasPrefix(v, "PATH=") }) {
		env.set(defaultPath)
	}
	if in.Config.Tty {
		env.set("TERM=xterm")
	}
	env.set("HOSTNAME=" + cmp.Or(in.Pod.GetHostname(), in.Host.Hostname))
	for _, v := range in.Image.Env {
		if strings.Contains(v, "=") { // a bare name leaves the variable unset
			env.set(v)
		}
	}
	for _, kv := range in.Config.Envs {
		env.set(kv.Key + "=" + string(kv.Value))
	}
	return env.list
}

// variables holds environment variables in insertion order.
type variables struct {
	list  []string // NAME=value
	index map[string]int
}

func (v *variables) set(assignment string) {
	name, _, _ := strings.Cut(assignment, "=")
	if i, ok := v.index[name]; ok {
		v.list[i] = assignment
		return
	}
	v.index[name] = len(v.list)
	v.list = append(v.list, assignment)
}
