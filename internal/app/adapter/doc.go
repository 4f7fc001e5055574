// Package adapter converts between the interface that one component declares and the API that another
// provides, so that neither imports the other. Only package app uses it.
package adapter
