package cluster

// Result is the outcome of a request, as an rgmanager result code. 0 is success, and negative values are
// refusals and failures (docs/dev/rhcs/clusvcadm.md, "Result line and result codes").
type Result int

const (
	Success           Result = 0
	Yes               Result = 1
	No                Result = 2
	Failure           Result = -1  // the start or stop failed, or is not allowed on this node
	Aborted           Result = -2  // the service failed to stop and is in state Failed
	Forward           Result = -3  // another node is responsible for the service
	NoService         Result = -4  // unknown name
	Deadlock          Result = -5  // the service is being relocated
	TryAgain          Result = -6  // services are locked, or the service is in a transitional state
	DependencyRule    Result = -7  // unmet dependency, exclusive conflict or failover domain rule
	InvalidOperation  Result = -8  // not possible in the service's state or for its type
	NoQuorum          Result = -9  //
	AlreadyRunning    Result = -10 // not a failure: clusvcadm exits with status 0
	FrozenService     Result = -11 //
	TargetDead        Result = -12 //
	FencePending      Result = -13 //
	ScriptError       Result = -14 //
	NotRunnable       Result = -15 //
	ExclusiveConflict Result = -16 //
	RunsOnOriginal    Result = -17 // relocation or migration failed; the service runs on its original owner
	Denied            Result = -18 // the caller lacks permission
	Warning           Result = -19 // completed with a problem, such as a disable that could not stop everything
)

var resultMessages = map[Result]string{
	Success:           "Success",
	Yes:               "Yes",
	No:                "No",
	Failure:           "Failure",
	Aborted:           "Aborted; service failed",
	Forward:           "Service not mastered locally",
	NoService:         "Service does not exist",
	Deadlock:          "Operation would cause a deadlock",
	TryAgain:          "Temporary failure; try again",
	DependencyRule:    "Operation violates dependency rule",
	InvalidOperation:  "Invalid operation for resource",
	NoQuorum:          "Operation requires quorum",
	AlreadyRunning:    "Service is already running",
	FrozenService:     "Failure: Service is frozen",
	TargetDead:        "Target node dead / nonexistent",
	FencePending:      "Fencing operation pending; try again later",
	ScriptError:       "S/Lang Script Error",
	NotRunnable:       "Service not runnable",
	ExclusiveConflict: "Service not runnable: cannot run exclusive",
	RunsOnOriginal:    "Failed; service running on original owner",
	Denied:            "Permission denied",
	Warning:           "Warning; see system logs",
}

// String returns the text that clusvcadm prints, or "Unknown" for an undefined result.
func (r Result) String() string {
	if s, ok := resultMessages[r]; ok {
		return s
	}
	return "Unknown"
}

// ExitStatus returns the exit status of clusvcadm for the result, 0 to 255.
func (r Result) ExitStatus() int {
	if r == AlreadyRunning {
		return 0
	}
	return int(uint8(r))
}
