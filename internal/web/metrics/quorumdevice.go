package metrics

import (
	"strconv"

	"fangnetz/internal/model/cluster"
)

var (
	deviceVoting = gauge("fangnetz_quorum_device_voting", "Whether this node counts the votes of the quorum disk or arbiter.", "kind")
	diskMaster   = gauge("fangnetz_qdisk_master", "Whether this node is the quorum disk's master.")
	diskScore    = gauge("fangnetz_qdisk_score", "Heuristic score of this node: current, required and maximum.", "type")
	heuristicUp  = gauge("fangnetz_qdisk_heuristic_up", "Whether a heuristic is up, by its position in cluster.conf.", "heuristic")
	diskLatency  = gauge("fangnetz_qdisk_latency_seconds", "I/O time of the last heartbeat on the quorum disk.")
	diskErrors   = counter("fangnetz_qdisk_errors_total", "Failed heartbeats since qdiskd started.")
)

func quorumDevice(st cluster.Status, emit emitFunc) {
	if st.Device == nil {
		return
	}
	emit(deviceVoting, truth(st.Device.Voting), st.Device.Kind)
	disk := st.Device.Disk
	if disk == nil {
		return
	}
	emit(diskMaster, truth(disk.Master == st.Local))
	emit(diskScore, float64(disk.Score), "current")
	emit(diskScore, float64(disk.MinScore), "required")
	emit(diskScore, float64(disk.MaxScore), "maximum")
	emit(diskLatency, float64(disk.Latency)/1000)
	emit(diskErrors, float64(disk.Errors))
	for i, h := range disk.Heuristics {
		emit(heuristicUp, truth(h.Up), strconv.Itoa(i+1))
	}
}
