package lab

import (
	"context"
	"crypto/rand"
	"os"
	"time"

	"fangnetz/internal/host/qdisk"
	"fangnetz/internal/model/cluster"
)

// QuorumDisk is the path of the disk that AddQuorumDisk adds.
const QuorumDisk = "/dev/mapper/qdisk"

// AddQuorumDisk gives hosts that are off an initialized quorum disk, and returns its unique label.
// A host's /dev has only the lab's volumes, so a search for the label reads no other device.
func (l *Lab) AddQuorumDisk(ctx context.Context) (label string, err error) {
	if _, err := l.AddVolume(ctx, "qdisk", 1<<20); err != nil {
		return "", err
	}
	volumes := l.Hosts[0].volumes
	device, err := qdisk.Open(volumes[len(volumes)-1].device, os.O_RDWR)
	if err != nil {
		return "", err
	}
	defer device.Close()
	label = "lab-" + rand.Text()
	return label, device.Format(qdisk.Header{Label: label, Host: "lab", Created: time.Now().Unix()}, func(cluster.NodeID) {})
}
