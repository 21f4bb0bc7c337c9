package cluster

import "fmt"

// Plural formats a count with a regular noun: "1 vote", "2 votes".
func Plural(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprintf("%d %s", n, noun)
}
