package engine

import "fmt"

// HasSeveral reports whether there is a database besides default.
func (s *Set) HasSeveral() bool { return len(s.catalog.Load().all) > 1 }

// Confines reports whether the limits of time bind the users who are bound to a database without any exception. Every node executes
// their writes while all other databases wait.
func (s *Set) Confines(database string) bool {
	return s.HasSeveral() && s.root.committed.Load().databaseSettings[settingLongJobs+"."+database] != "on"
}

// LongJobsAdvice returns the advice for a user of this database who has reached a limit of time because of Set.Confines.
func (e *Engine) LongJobsAdvice() string {
	return fmt.Sprintf("ask the operator for `rsqld set %s.%s=on`", settingLongJobs, e.set.catalog.Load().byID[e.id].Name)
}
