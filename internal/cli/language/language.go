// Package language speeds up the initialization of kubectl's packages. They translate their help texts at init time, so
// every proa command would first read and parse a message catalog, which takes longer than initializing all other
// packages together. The English catalog maps each text to itself, so this package skips it.
//
// Go initializes packages in import path order where dependencies leave a choice. This package imports only kubectl's
// i18n package, and so is initialized before all packages with help texts.
package language

import (
	"cmp"
	"os"
	"strings"

	"k8s.io/kubectl/pkg/util/i18n"
)

func init() {
	err := i18n.SetLoadTranslationsFunc(func() error {
		if isEnglish(cmp.Or(os.Getenv("LC_ALL"), os.Getenv("LC_MESSAGES"), os.Getenv("LANG"))) {
			return nil
		}
		return i18n.LoadTranslations("kubectl", nil)
	})
	if err != nil {
		panic(err) // kubectl has already loaded its translations
	}
}

// isEnglish reports whether kubectl uses its English texts for a locale, which has the form de_DE.UTF-8.
func isEnglish(locale string) bool {
	name, _, hasEncoding := strings.Cut(locale, ".")
	return !hasEncoding || name == "C" || strings.HasPrefix(name, "en")
}
