package jobs

import (
	"fmt"
	"os"
)

// Loop holds the arguments of the consume-transform-produce loop that cases/coordinator/exactly_once.py describes.
type Loop struct {
	Bootstrap, Protocol, Name string
}

// RequestedLoop parses the command line "BOOTSTRAP PROTOCOL NAME". Jobs are run with BOOTSTRAP alone.
func RequestedLoop() (Loop, bool) {
	if len(os.Args) != 4 {
		return Loop{}, false
	}
	return Loop{os.Args[1], os.Args[2], os.Args[3]}, true
}

// ShouldCommit reports an open transaction and waits for the decision.
func ShouldCommit() bool {
	fmt.Println("open")
	var decision string
	_, err := fmt.Scanln(&decision)
	Check(err)
	return decision == "commit"
}
