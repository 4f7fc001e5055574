// Package settings handles the flags of a server as data: it reads them from proa.yaml, saves them, and compares them.
//
// A setting is named after its flag and parsed by it, so a new flag needs no code here. Settings persist in two ways:
//
//   - Most settings are saved in settings.json after a successful start, and passed to the server at every later start.
//   - "Recorded" settings, such as the node name, are stored by the server in the cluster's state. They are passed to
//     the server only when the user sets them.
package settings
