package vector

import "testing"

func TestCheckIndex(t *testing.T) {
	for terms, valid := range map[string]bool{
		"a, b":                 true,
		"libsql_vector_idx(v)": true,
		"libsql_vector_idx(v, 'metric=l2', 'max_neighbors=20')": true,
		"libsql_vector_idx(v, 'metrik=l2')":                     false,
		"libsql_vector_idx(v, 'metric=dot')":                    false,
		"libsql_vector_idx(v, 'metric=l2,alpha=1')":             false,
		"libsql_vector_idx(v, 'alpha')":                         false,
		"libsql_vector_idx(v), a":                               false,
		"(LIBSQL_VECTOR_IDX(v))":                                false,
	} {
		if err := CheckIndex("create index i on t(" + terms + ")"); (err == nil) != valid {
			t.Errorf("%s: %v", terms, err)
		}
	}
}
