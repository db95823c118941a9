package tabular

import (
	"strings"
	"testing"
)

func TestAmounts(t *testing.T) {
	for cell, want := range map[string][2]float64{
		"": {}, "-": {}, "Oslo": {}, "2024-01-02": {}, "1.2.2024": {}, "-12": {-12, -12}, "-3.50": {-3.5, 0},
		"3,5": {0, 3.5}, "1.234": {1.234, 1234}, "1,004.20\t": {1004.2, 0}, "1.5e-3": {0.0015, 0},
	} {
		if got := amounts(cell); got != want {
			t.Errorf("%q is %v, want %v", cell, got, want)
		}
	}
}

// The sum includes the rows before the tail.
func TestTotalsOfLongFile(t *testing.T) {
	for last, warnings := range map[string]int{"150": 1, "148.5": 0} {
		plan, err := Scan(sourceOf("shop,amount\n"+strings.Repeat("a,1.5\n", 100)+"Suma,"+last), Options{Name: "f"})
		if err != nil {
			t.Fatal(err)
		}
		if len(plan.Warnings) != warnings {
			t.Errorf("%s has the warnings %q", last, plan.Warnings)
		}
	}
}
