// Package settings handles the flags of a server as data: it reads them from proa.yaml, saves them, and compares them.
//
// A setting is named after its flag and parsed by it, so a new flag needs no code here. Settings persist in two ways:
//
//   - Most are saved in settings.json after a successful start, and passed to the server at each later one.
//   - Recorded settings, such as the node's name, are kept by the server as a part of the cluster's state. They are
//     passed only when the user sets them.
package settings
