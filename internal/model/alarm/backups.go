package alarm

import "fangnetz/internal/model/cluster"

// backups adds one alarm for all VMs, because they usually fail for one cause. It has the details of the first.
func (l *lister) backups() {
	var unsaved []string
	for _, s := range l.Services {
		if s.Backup.Failure != "" {
			unsaved = append(unsaved, s.Name)
		}
	}
	if len(unsaved) > 0 {
		cause := unsaved[0] + " was not saved " + l.Service(unsaved[0]).Backup.Failure
		l.add(BackupFailed, l.Cluster.Name, "no current backup of "+cluster.Abbreviate(unsaved)).because(cause).Affects = unsaved
	}
}
