// Package fspath has the operations on paths that package os lacks.
package fspath
