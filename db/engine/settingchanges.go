package engine

import (
	"cmp"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"time"

	"github.com/rsqld/rsqld/db/internal/size"
)

// ChangedSettings returns the settings whose values are not the defaults.
func (e *Engine) ChangedSettings() map[string]string {
	changed := e.Settings()
	maps.DeleteFunc(changed, func(name, value string) bool { return value == settingDefaults[name] })
	return changed
}

// ConcurrentTransactions reports whether the setting sql.transactions is concurrent.
func (e *Engine) ConcurrentTransactions() bool {
	return e.committed.Load().limits.concurrentTransactions
}

// TransactionTime returns the setting sql.transaction_time, or 0 if each node uses its own limit.
func (e *Engine) TransactionTime() time.Duration { return e.committed.Load().limits.transactionTime }

// ReaderTimeout returns the maximum duration of a read: the setting sql.reader_timeout, or else Config.ReaderTimeout.
func (e *Engine) ReaderTimeout() time.Duration {
	return cmp.Or(e.committed.Load().limits.readerTimeout, e.config.ReaderTimeout)
}

// Leaders returns the names in the setting cluster.leaders. They need not be names of members.
func (e *Engine) Leaders() []string {
	if names := e.committed.Load().limits.leaders; names != "" {
		return strings.Split(names, ",")
	}
	return nil
}

// DatabaseMaxBytes returns the setting databases.max_bytes, or 0 if it is off.
func (e *Engine) DatabaseMaxBytes() int64 { return e.committed.Load().limits.databaseBytes }

// VerifyInterval returns the setting cluster.verify_interval, or 0 if it is off or the execution version does not have it.
func (e *Engine) VerifyInterval() time.Duration {
	if s := e.committed.Load(); s.execution.version >= uint32(scheduledVerification) {
		return s.limits.verifyInterval
	}
	return 0
}

// sizeSettings are the settings whose values are numbers of bytes.
var sizeSettings = []string{SettingMaxBytes, SettingLightBytes, SettingMaxValue, SettingMaxResult, SettingMaxStatement, SettingDatabaseBytes}

// SettingsInBytes returns a copy of settings in which sizes such as 1GiB are plain numbers. Commands must contain this form, which
// all execution versions read.
func SettingsInBytes(values map[string]string) (map[string]string, error) {
	plain := maps.Clone(values)
	for _, name := range sizeSettings {
		if value := values[name]; value != "" && value != settingDefaults[name] {
			bytes, err := size.Parse(value)
			if err != nil {
				return nil, fmt.Errorf("setting %q: %w", name, err)
			}
			plain[name] = strconv.FormatInt(bytes, 10)
		}
	}
	return plain, nil
}
