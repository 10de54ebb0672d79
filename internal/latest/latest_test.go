// SPDX-License-Identifier: Apache-2.0

package latest_test

import (
	"sync"
	"testing"

	"github.com/heraldlb/herald/internal/latest"
)

func TestValue(t *testing.T) {
	t.Parallel()
	v := latest.New[int]()
	var writers sync.WaitGroup
	for range 10 {
		writers.Go(func() {
			for i := range 1000 {
				v.Put(i)
			}
		})
	}
	writers.Wait()
	v.Put(-1)
	if got := <-v; got != -1 || len(v) != 0 {
		t.Errorf("got %d, and %d are left; want the last one", got, len(v))
	}
}

func TestSignal(t *testing.T) {
	t.Parallel()
	s := latest.NewSignal()
	s.Notify()
	s.Notify()
	<-s
	select {
	case <-s:
		t.Error("two notifications are delivered twice")
	default:
	}
}
