package transporttest_test

import (
	"fmt"

	"github.com/go-cyborg/cyborg/rpc/transporttest"
)

// A test can run all cases with [transporttest.Run], or iterate over them, for example to run each under synctest.
func ExampleCases() {
	for _, c := range transporttest.Cases() {
		if c.Breaks { // these need a Breaker
			fmt.Println(c.Name)
		}
	}
	// Output:
	// listening is told before and after a loss
	// a receiver that blocks hears of a loss
	// a deleted reply queue comes back
}
