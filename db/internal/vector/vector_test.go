package vector

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math"
	"reflect"
	"strconv"
	"strings"
	"testing"
)

// The distances of 1,000 pairs have the bits that JavaScript computes, which has no fused multiply-add. For arm64, run
// GOARCH=arm64 go test -exec qemu-aarch64.
func TestEqualBits(t *testing.T) {
	const want = "7696d13134af261a7ac2778fe53de21bbfd1e1d239fc2f43d1658a0f5baf4414"
	state := uint32(1)
	next := func() uint32 { state = state*1664525 + 1013904223; return state }
	random := func(dimensions int) (v Vector) {
		for range dimensions { // the exponents differ, so that the squares of differences are rounded
			v = binary.LittleEndian.AppendUint32(v, next()&0x807fffff|(112+next()>>27)<<23)
		}
		return v
	}
	var results []byte
	for i := range 1000 {
		a, b := random(1+i%200), random(1+i%200)
		for _, distance := range []func(a, b Vector) (float64, error){Cosine, L2} {
			d, err := distance(a, b)
			if err != nil {
				t.Fatal(err)
			}
			results = binary.LittleEndian.AppendUint64(results, math.Float64bits(d))
		}
	}
	if got := fmt.Sprintf("%x", sha256.Sum256(results)); got != want {
		t.Errorf("the hash of the distances is %s, want %s", got, want)
	}
}

// A change of the fingerprint needs a new execution version.
func TestFingerprint(t *testing.T) {
	const want = "c9addef27ec2dd98620a3ed5bf7a3f7569ea0720bc61b8dbce31efdfff805219"
	if got := fmt.Sprintf("%x", Fingerprint()); got != want {
		t.Errorf("the fingerprint is %s, want %s", got, want)
	}
}

// The blobs, and the texts that are refused, are those of libSQL 0.5.29.
func TestParse(t *testing.T) {
	for text, want := range map[string]string{
		"[1,2.5,-3]": "0000803F00002040000040C0", " [ 1 , 2 ] ": "0000803F00000040", "[]": "", "[1e-50]": "00000000",
		"[+1,.5,5.,1E2,-0]": "0000803F0000003F0000A0400000C84200000080",
	} {
		if v, err := Parse([]byte(text)); err != nil || fmt.Sprintf("%X", v) != want {
			t.Errorf("%s: got %X and %v, want %s", text, v, err, want)
		}
	}
	for text, want := range map[string]string{
		"": "in brackets", "[1": "in brackets", "1,2": "in brackets", "[1]x": "in brackets", "[1,]": `element 2 of the vector is ""`,
		"[,1]": "element 1", "[1,,2]": "element 2", "[NaN]": `"NaN"`, "[inf]": `"inf"`, "[0x10]": "0x10", "[1e]": "1e", `["1"]`: "element 1",
		"[[1]]": "element 1", "[" + strings.Repeat("0,", MaxDimensions) + "0]": "at most 65536",
		"[1 2]": `"1 2"`, "[1e39]": "not a finite", // libSQL reads 12 and an infinity
	} {
		if _, err := Parse([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.20s: got %v, want %s", text, err, want)
		}
	}
}

// The text is that of libSQL 0.5.29.
func TestText(t *testing.T) {
	const (
		text = "[0.1,0.123456789,1e10,123456,1234567,1e-5,0.0001,-0,100000,1e6,3.4e38,1e-45,0.5,999999.5,16777216,1.5,2.5e-7,1234565,100000.5,0.00001234]"
		want = "[0.1,0.123457,1e+10,123456,1.23457e+06,1e-05,0.0001,0,100000,1e+06,3.4e+38,1.4013e-45,0.5,1e+06,1.67772e+07,1.5,2.5e-07,1.23457e+06,100001,1.234e-05]"
	)
	if v, err := Parse([]byte(text)); err != nil || string(v.Text()) != want {
		t.Errorf("got %s and %v, want %s", v.Text(), err, want)
	}
}

func TestParseIndex(t *testing.T) {
	for sql, want := range map[string]Index{
		"CREATE INDEX i ON t(libsql_vector_idx(e))": {Table: "t", Column: "e"},
		`; create unique index if not exists main."on" on [a b] ( LIBSQL_VECTOR_IDX ( "e""" , 'metric=l2', 'x=1' ) desc ) where k > 1 -- c`: {
			"a b", `e"`, []string{"metric=l2", "x=1"}, "k > 1 -- c"},
		"create index i on t(e)": {}, "create index i on t(libsql_vector_idx(e), f)": {}, "create index i on t(libsql_vector_idx(e || f))": {},
		"create index": {}, "select libsql_vector_idx(e)": {},
	} {
		if got, ok := ParseIndex(sql); !reflect.DeepEqual(got, want) || ok != (want.Table != "") {
			t.Errorf("%s: got %+v and %t, want %+v", sql, got, ok, want)
		}
	}
}

// Any bytes are a vector or an error. A vector has the distance 0 from itself, and its text has the same dimensions.
func FuzzVector(f *testing.F) {
	for _, seed := range []string{"[1, -2.5e3]", "[0,0]", "[3.4028235e38]", "\x00\x00\xc0\x7f", "\x00\x00\x80\x3f\x01", "F32_BLOB(3)",
		"create index i on t(libsql_vector_idx(e, 'metric=l2')) where 1"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, input []byte) {
		ParseIndex(string(input))
		ColumnDimensions(string(input))
		v, err := Parse(input)
		if err == nil && v.Check() != nil {
			t.Fatalf("%q has an element that is not finite", input)
		}
		if err != nil {
			if v, err = FromBlob(input); err != nil {
				return
			}
		}
		cosine, cosineErr := Cosine(v, v)
		l2, l2Err := L2(v, v)
		if err := v.Check(); cosineErr != err || l2Err != err {
			t.Fatalf("%q: the errors %v, %v and %v differ", input, err, cosineErr, l2Err)
		} else if err != nil {
			return
		}
		zero := len(bytes.Trim(v.Text(), "[0,]")) == 0
		if l2 != 0 || math.IsNaN(cosine) != zero || cosine > 0 {
			t.Errorf("%q has the distances %g and %g from itself", input, cosine, l2)
		}
		if again, err := Parse(v.Text()); err != nil || len(again) != len(v) {
			t.Errorf("%q has the text %s: %v", input, v.Text(), err)
		}
	})
}

// The shortcut for tiny numbers applies to those that are slow to parse, and changes no bit.
func TestTinyElements(t *testing.T) {
	for number, tiny := range map[string]bool{
		"1e-320": true, "-4.9E-324": true, "9e-48": true, "0.001e-310": true,
		"1e-45": false, "99999e-50": false, "1e320": false, "1e-": false,
	} {
		want, err := strconv.ParseFloat(number, 64)
		got, ok := parseElement([]byte(number))
		equal := ok == (err == nil) && math.Float32bits(got) == math.Float32bits(float32(want))
		if isTiny([]byte(number)) != tiny || !equal {
			t.Errorf("%s: got %g and %t, want %g and %v", number, got, ok, want, err)
		}
	}
}
