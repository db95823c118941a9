package main

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Each target of CI is a stage of a script, or a prerequisite of another target. A workflow searches all areas.
func TestEveryTargetIsRun(t *testing.T) {
	words := func(expression string, files ...string) (all []string) {
		for _, file := range files {
			text, err := os.ReadFile("../../../" + file)
			if err != nil {
				t.Fatal(err)
			}
			for _, match := range regexp.MustCompile("(?m)"+expression).FindAllSubmatch(text, -1) {
				all = append(all, strings.FieldsFunc(string(match[1]), func(c rune) bool {
					return strings.ContainsRune(" ,()\n", c)
				})...)
			}
		}
		if all == nil {
			t.Fatalf("%v has nothing like %s", files, expression)
		}
		return all
	}
	makefiles := []string{".ci/gate.mk", ".ci/search.mk"}
	run := slices.Concat(words(`\bstage \S+ (.*)`, ".ci/run", ".ci/search"), words(`\bstages (.*)`, ".ci/search"),
		words(`^[a-z-]+:(.*)`, makefiles...))
	for _, target := range words(`^([a-z-]+):`, makefiles...) {
		if !slices.Contains(run, target) {
			t.Errorf("neither .ci/run nor .ci/search runs make %s", target)
		}
	}
	areas, jobs := words(`^areas=\(([^)]*)`, ".ci/search"), words(`area: \[([^]]*)`, ".github/workflows/search.yml")
	if !slices.Equal(areas, jobs) {
		t.Errorf("the areas are %v, and the workflow has %v", areas, jobs)
	}
}
