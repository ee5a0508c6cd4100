// SPDX-License-Identifier: Apache-2.0

package main

import (
	"encoding/binary"
	"fmt"
	"math"
	"os"
	"time"
)

// trace has two float64 for each acknowledged record: when it was due, counted from the start of the
// measured phase, and how long it then waited for its acknowledgement. Both are seconds.
type trace []byte

func (t *trace) add(due, wait time.Duration) {
	for _, each := range [...]time.Duration{due, wait} {
		*t = binary.NativeEndian.AppendUint64(*t, math.Float64bits(each.Seconds()))
	}
}

func (m *mixedRun) writeTrace() {
	var all trace
	for number := range m.producers {
		all = append(all, m.producers[number].trace...)
	}
	fail(os.WriteFile(m.traceFile, all, 0o644))
}

// announce lets the caller act and measure during exactly the measured phase.
func (m *mixedRun) announce(word string) {
	if m.announcing {
		fmt.Println(word)
	}
}
