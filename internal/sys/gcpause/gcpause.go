// Package gcpause postpones garbage collection until the program's packages are initialised.
// They allocate 10 MB that stay, and collections meanwhile free nothing: without them a command
// starts in a tenth less time. Package initialisation follows the import paths where
// dependencies leave a choice, so this package, which has none, comes before the large ones.
package gcpause

import "runtime/debug"

var percent = debug.SetGCPercent(-1)

// End lets the collector work again. The program's main function must call it first.
func End() { debug.SetGCPercent(percent) }
