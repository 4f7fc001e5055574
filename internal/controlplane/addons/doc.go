// Package addons keeps the objects of a folder of manifests applied.
//
// A changed file is applied at once. All files are applied again every minute, so that
// objects that somebody deletes or changes come back. Fields that the manifests don't name
// stay as others set them (server-side apply). Objects of a removed file stay.
package addons
