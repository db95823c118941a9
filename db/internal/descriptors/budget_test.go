package descriptors

import "testing"

func TestBudgetFitsIntoLimit(t *testing.T) {
	for limit := 384; limit <= Enough; limit += 61 {
		b := Divide(limit)
		files := ownFiles + b.Segments + b.Readers*readerFiles + b.Databases*databaseFiles
		if all := files + b.Arrivals + b.Shared; all > limit {
			t.Fatalf("%+v needs %d of %d descriptors", b, all, limit)
		}
	}
}

// The numbers are the defaults in the manual.
func TestUsualLimitsKeepDefaults(t *testing.T) {
	if b := Divide(Low); b.Readers < 64 || b.Databases < 128 {
		t.Errorf("with %d descriptors: %+v", Low, b)
	}
	if b := Divide(65536); b.Arrivals < 256 || b.Connections < 10_000 || b.HTTP < 4096 {
		t.Errorf("with the limit of the packaged service: %+v", b)
	}
}
