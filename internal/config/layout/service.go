package layout

import "path/filepath"

// ServiceEnvironment is the environment file of the server's systemd service.
func (l Layout) ServiceEnvironment() string { return filepath.Join(l.Data, "service.env") }

// Progress is the socket on which `proa up` receives progress messages from a server started by systemd.
func (l Layout) Progress() string { return filepath.Join(l.Run, "progress.sock") }
