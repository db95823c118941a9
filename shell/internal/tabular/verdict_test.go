package tabular

import (
	"fmt"
	"strings"
	"testing"
)

// Many rows show more than a few: that a column has no codes, and which texts are not among its values.
func TestJudgeAboveManyRows(t *testing.T) {
	for _, c := range []struct {
		first, row string
		few, many  verdict
	}{
		{"city,value1", "town %[1]d,%[1]d", mayBeHeader, isHeader},
		{"show,result,date,name", "show,won,single,person %d", isRow, undecided},
		{"show,won,date,name", "show,won,single,person %d", isRow, isRow},
	} {
		for count, want := range map[int]verdict{3: c.few, manyRows: c.many} {
			var rows []record
			for i := range count {
				rows = append(rows, record{cells: strings.Split(fmt.Sprintf(c.row, i), ",")})
			}
			if got := judge(record{cells: strings.Split(c.first, ",")}, rows); got != want {
				t.Errorf("%q above %d rows: verdict %d, want %d", c.first, count, got, want)
			}
		}
	}
}

// The numbers of a row may be in order by chance.
func TestJudgeSeries(t *testing.T) {
	rows := []record{{cells: []string{"A7", "1948", "1985"}}, {cells: []string{"12", "647", "748"}},
		{cells: []string{"B-204", "188", "35"}}}
	for first, want := range map[string]verdict{"12,1928,2012": isRow, "1910,1928,2012": isHeader} {
		if got := judge(classified([]record{{cells: strings.Split(first, ",")}})[0], rows); got != want {
			t.Errorf("%q: verdict %d, want %d", first, got, want)
		}
	}
}
