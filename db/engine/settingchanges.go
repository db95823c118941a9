package engine

import "maps"

// ChangedSettings returns the settings whose values are not the defaults.
func (e *Engine) ChangedSettings() map[string]string {
	changed := e.Settings()
	maps.DeleteFunc(changed, func(name, value string) bool { return value == settingDefaults[name] })
	return changed
}
