package cli

import (
	"fmt"
	"html"
	"os"
	"os/exec"
	"syscall"

	"github.com/proa-project/proa/internal/cluster/userconfig"
)

// openBrowser opens a URL in the user's browser if there is a graphical session. The caller
// must call the returned function when the URL is no longer served.
//
// The URL holds a secret, and every user of the host can read the arguments of commands.
// So the browser gets the path of a file that leads to the URL. It is in the home directory, and
// not hidden there, because browsers from sandboxed packages can read nothing else.
func openBrowser(url string) (done func()) {
	done = func() {}
	if os.Getenv("DISPLAY") == "" && os.Getenv("WAYLAND_DISPLAY") == "" {
		return done
	}
	opener, err := exec.LookPath("xdg-open")
	if err != nil {
		return done
	}
	user, _ := userconfig.CallingUser()
	path, err := redirectFile(user, url)
	if err != nil {
		return done
	}
	open := exec.Command(opener, path)
	open.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // Ctrl-C is not for the browser
	if os.Getuid() != user.Owner.UID {                    // browsers don't run as root
		open.Env = append(os.Environ(), "HOME="+user.Home, fmt.Sprintf("XDG_RUNTIME_DIR=/run/user/%d", user.Owner.UID),
			fmt.Sprintf("DBUS_SESSION_BUS_ADDRESS=unix:path=/run/user/%d/bus", user.Owner.UID))
		open.SysProcAttr.Credential = &syscall.Credential{Uid: uint32(user.Owner.UID), Gid: uint32(user.Owner.GID)}
	}
	if open.Start() == nil {
		go func() { _ = open.Wait() }() // it may run as long as the browser
	}
	return func() { _ = os.Remove(path) }
}

// redirectFile writes a page that only the user can read and that leads to url.
func redirectFile(user userconfig.Account, url string) (path string, err error) {
	f, err := os.CreateTemp(user.Home, "proa-ui-*.html")
	if err != nil {
		return "", err
	}
	defer f.Close()
	if err := f.Chown(user.Owner.UID, user.Owner.GID); err != nil {
		return f.Name(), err
	}
	_, err = fmt.Fprintf(f, "<!doctype html><meta http-equiv=refresh content=\"0;url=%s\"><title>proa</title>\n", html.EscapeString(url))
	return f.Name(), err
}
