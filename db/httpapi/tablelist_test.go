package httpapi

import (
	"net/http/httptest"
	"slices"
	"testing"
)

// A feed selects a name with spaces around it in both readings, and ignores a parameter without a value.
func TestTablesOfFeed(t *testing.T) {
	_, got, err := selectedChanges(httptest.NewRequest("GET", "/v1/changes?tables=a,%20b&tables=&tables=c", nil))
	if want := []string{"a", " b", "b", "c"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
}
