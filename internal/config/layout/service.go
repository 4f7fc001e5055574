package layout

import "path/filepath"

// ServiceEnvironment is the file with the variables of a server that systemd runs.
func (l Layout) ServiceEnvironment() string { return filepath.Join(l.Data, "service.env") }

// Progress is the socket on which `proa up` listens to a server that systemd starts.
func (l Layout) Progress() string { return filepath.Join(l.Run, "progress.sock") }
