package vector

import (
	"crypto/sha256"
	"fmt"
	"math"
)

// The sums are float64 values, which are added in the order of the elements. They cannot overflow, so a sum is finite
// if and only if all elements are.

// Cosine returns 1 minus the cosine of the angle between two vectors: 0 for the same direction, and 2 for the opposite one.
// It is NaN if a vector is zero.
func Cosine(a, b Vector) (float64, error) {
	if len(a) != len(b) {
		return 0, errDifferent(a, b)
	}
	var ab, aa, bb float64
	for i := 0; i+elementBytes <= len(a); i += elementBytes {
		x, y := a[i:i+elementBytes:i+elementBytes].first(), b[i:i+elementBytes:i+elementBytes].first()
		// A product of two float32 values is exact, so a fused multiply-add has the same result.
		ab += x * y
		aa += x * x
		bb += y * y
	}
	if !finite(aa + bb) {
		return 0, errNotFinite
	}
	return min(max(1-ab/math.Sqrt(aa*bb), 0), 2), nil
}

// L2 returns the Euclidean distance between two vectors.
func L2(a, b Vector) (float64, error) {
	if len(a) != len(b) {
		return 0, errDifferent(a, b)
	}
	var sum float64
	for i := 0; i+elementBytes <= len(a); i += elementBytes {
		d := a[i:i+elementBytes:i+elementBytes].first() - b[i:i+elementBytes:i+elementBytes].first()
		sum += float64(d * d) // the conversion rounds the square, which prevents a fused multiply-add
	}
	if !finite(sum) {
		return 0, errNotFinite
	}
	return math.Sqrt(sum), nil
}

func errDifferent(a, b Vector) error {
	return fmt.Errorf("the vectors have %d and %d dimensions, and must have the same number", a.Dimensions(), b.Dimensions())
}

// Fingerprint returns a hash of results of this package. It is part of the protocol between nodes.
func Fingerprint() [sha256.Size]byte {
	var results []byte
	previous := make(Vector, 6*elementBytes)
	for i := 1; i <= 32; i++ {
		v, err := Parse(fmt.Appendf(nil, "[0.%d, -%d.7e-3, 1e-%d, %d.5, 3e-45, -1.%d]", i*7919, i, i, i%3, i*i))
		if err != nil {
			panic(err) // the texts are fixed
		}
		cosine, _ := Cosine(previous, v) // both are finite and equally long
		l2, _ := L2(previous, v)
		results, previous = fmt.Appendf(results, "%x %s %x %x\n", v, v.Text(), cosine, l2), v
	}
	return sha256.Sum256(results)
}
