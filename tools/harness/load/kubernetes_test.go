// SPDX-License-Identifier: Apache-2.0

package main

import "testing"

func TestOnlyTheWritesInTheirOrderAreNoGap(t *testing.T) {
	a, b, c := change{2, "a"}, change{5, "b"}, change{6, "a"}
	written := []change{a, b, c}
	if err := gapBetween(written, []change{a, b, c}); err != nil {
		t.Error(err)
	}
	for fault, seen := range map[string][]change{
		"lost": {a, c}, "last lost": {a, b}, "repeated": {a, b, c, c}, "reordered": {a, c, b},
		"other key": {a, {5, "x"}, c},
	} {
		if gapBetween(written, seen) == nil {
			t.Errorf("not found: %s", fault)
		}
	}
}
