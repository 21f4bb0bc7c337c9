package resource

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// expireNFSClients makes the NFS server forget the NFSv4 clients that have open files only on one device. Before
// Linux 6.9, those files keep an unexported file system busy. The clients open them again on the next server.
func expireNFSClients(number string) {
	var major, minor int
	if _, err := fmt.Sscanf(number, "%d:%d", &major, &minor); err != nil {
		return
	}
	clients, _ := filepath.Glob("/proc/fs/nfsd/clients/*") // the pattern is valid
	for _, dir := range clients {
		const field = `superblock: "`
		states, _ := os.ReadFile(dir + "/states") // the client may be gone
		here := strings.Count(string(states), fmt.Sprintf("%s%02x:%02x:", field, major, minor))
		if here > 0 && here == strings.Count(string(states), field) {
			_ = os.WriteFile(dir+"/ctl", []byte("expire\n"), 0) // the next unmount shows whether this has worked
		}
	}
}
