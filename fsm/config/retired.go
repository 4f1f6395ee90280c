package config

import "muster/internal/fault"

// Retire removes a setting from the product. Its declaration stays with the released type, default and bounds, because
// stored logs contain entries that set it. Its description becomes one sentence on what applies instead.
//
// A retired setting is not listed, exported or accepted from an administrator, and a configuration file that names it
// still applies. Only a log handler may read it, to replay an earlier cluster version.
func Retire[S interface{ Name() string }](setting S) S {
	registry[setting.Name()].retired = true
	return setting
}

// Retired reports whether a setting is retired, and what applies instead.
func Retired(name string) (instead string, retired bool) {
	d := registry[name]
	if d == nil || !d.retired {
		return "", false
	}
	return d.Doc, true
}

var errRetired = fault.Declare("setting.retired", fault.NotFound, "this setting no longer exists. %s")

func (d *Declaration) errRetired() error { return errRetired.New(d.Name, d.Doc) }
