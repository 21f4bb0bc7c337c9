package resource

import "cmp"

// helpIgnored describes RHCS parameters that the built-in agents do not use.
const helpIgnored = "Ignored unless the RHCS agent is installed."

// parameterHelp describes the parameters of the built-in types. A key is "TYPE NAME", or NAME
// for all types. Installed agents supply their own descriptions.
var parameterHelp = map[string]string{
	"name":             "Name of the resource, unique within its type.",
	"service_name":     "Inherited from the service; leave empty.",
	"config_file":      "Path of the server's configuration file.",
	"nfslock":          helpIgnored,
	"startup_wait":     helpIgnored,
	"nfs_client_cache": helpIgnored,
	"use_cache":        helpIgnored,
	"svcname":          helpIgnored,
	"user":             "User that owns the Oracle installation.",
	"home":             "Oracle home directory.",

	"ip address":          "Floating IPv4 or IPv6 address, such as 192.0.2.10/24. The node needs an interface in the same subnet.",
	"ip monitor_link":     "1: the status check fails if the interface loses its link.",
	"ip prefer_interface": "Use only this network interface.",
	"ip sleeptime":        "Seconds to wait after removing the address.",
	"ip family":           helpIgnored,
	"ip disable_rdisc":    helpIgnored,

	"mountpoint":              "Absolute path of the directory to mount on. It is created if necessary.",
	"device":                  "Shared block device: a path, LABEL=name or UUID=id.",
	"options":                 "Comma-separated mount options.",
	"force_unmount":           "1: kill processes that keep the file system busy when it is stopped.",
	"force_fsck":              "1: run fsck before every mount.",
	"self_fence":              "1: reboot the node immediately if the resource cannot be stopped, unless the stop was requested.",
	"quick_status":            "1: check only that the file system is mounted, without reading or writing.",
	"nfsrestart":              "1: restart the NFS server if unmounting fails. Requires force_unmount.",
	"no_unmount":              "1: leave the file system mounted when the service stops.",
	"fsid":                    "File system ID for NFS exports.",
	"fs fstype":               "File system type, such as ext4 or xfs. Detected if empty.",
	"clusterfs fstype":        "gfs2 or gfs. Detected if empty.",
	"clusterfs force_unmount": "1: unmount when the last service using it stops, killing processes if necessary.",
	"netfs fstype":            "nfs (default), nfs4 or cifs.",
	"netfs host":              "Name or address of the file server.",
	"netfs export":            "Exported directory or share name.",
	"bind-mount source":       "Directory to bind to the mount point.",
	"lvm vg_name":             "Volume group to activate.",
	"lvm lv_name":             "Logical volume to activate. Empty means the whole volume group.",
	"drbd resource":           "Name of the resource in the DRBD configuration.",

	"script file":                   "Absolute path of an init script that supports start, stop and status.",
	"apache server_root":            "Apache's ServerRoot, such as /etc/apache2.",
	"apache config_file":            "Configuration file, absolute or relative to server_root.",
	"apache httpd_options":          "Additional command-line options for Apache.",
	"shutdown_wait":                 "Seconds to wait before killing the server; 0 means 20.",
	"mysql listen_address":          "IP address to listen on.",
	"mysql mysqld_options":          "Additional command-line options for mysqld.",
	"mysql shutdown_wait":           helpIgnored,
	"postgres-8 postmaster_user":    "User that runs PostgreSQL.",
	"postgres-8 postmaster_options": "Additional command-line options for postgres.",
	"postgres-8 shutdown_wait":      "Seconds to wait before forcing an immediate shutdown.",
	"named named_options":           "Additional command-line options for named.",
	"named shutdown_wait":           helpIgnored,
	"samba smbd_options":            "Additional command-line options for smbd.",
	"samba nmbd_options":            "Additional command-line options for nmbd.",
	"smb workgroup":                 "Ignored; set it in /etc/samba/smb.conf.NAME.",
	"tomcat-5 tomcat_user":          "User that runs Tomcat.",
	"tomcat-5 catalina_options":     "Additional options for the JVM.",
	"tomcat-5 catalina_base":        "Directory of the Tomcat instance.",
	"oracledb vhost":                helpIgnored,
	"openldap url_list":             "Space-separated LDAP URLs to listen on.",
	"openldap slapd_options":        "Additional command-line options for slapd.",

	"nfsexport device":        "Inherited from the parent file system.",
	"nfsexport path":          "Directory to export. The default is the parent's mount point.",
	"nfsclient target":        "Client address, network, host name, wildcard or @netgroup.",
	"nfsclient path":          "Directory to export. The default comes from the parent resource.",
	"nfsclient options":       "Comma-separated export options; see exports(5).",
	"nfsclient allow_recover": "0: fail the service instead of restoring a missing export.",
	"nfsserver path":          "Shared file system that holds the NFS state.",
	"nfsserver nfspath":       "Directory for the NFS state, relative to path.",

	"oracledb name":    "Oracle SID.",
	"orainstance name": "Oracle SID.",
	"oralistener name": "Name of the Oracle listener.",
	"vm name":          "Name of the VM in virsh list.",
}

// typeHelp describes the built-in types other than service and vm.
var typeHelp = map[string]string{
	"ASEHAagent":  "Runs a Sybase ASE server.",
	"SAPDatabase": "Runs the database of an SAP system.",
	"SAPInstance": "Runs an SAP instance.",
	"apache":      "Runs an Apache web server.",
	"bind-mount":  "Mounts a directory at a second path.",
	"clusterfs":   "Mounts a cluster file system.",
	"drbd":        "Makes a DRBD resource primary.",
	"fs":          "Mounts a file system on one node at a time.",
	"ip":          "Adds a floating IP address.",
	"lvm":         "Activates LVM volumes on one node at a time.",
	"mysql":       "Runs a MySQL or MariaDB server.",
	"named":       "Runs a BIND name server.",
	"netfs":       "Mounts an NFS or CIFS share.",
	"nfsclient":   "Exports a directory to NFS clients.",
	"nfsexport":   "Groups the NFS clients of a file system.",
	"nfsserver":   "Runs the NFS server with its state on shared storage.",
	"openldap":    "Runs an OpenLDAP server.",
	"oracledb":    "Runs an Oracle database and its listener.",
	"orainstance": "Runs an Oracle instance.",
	"oralistener": "Runs an Oracle listener.",
	"postgres-8":  "Runs a PostgreSQL server.",
	"samba":       "Runs a Samba server.",
	"script":      "Runs an init script.",
	"smb":         "Runs a Samba server from /etc/samba/smb.conf.NAME.",
	"tomcat-5":    "Runs a Tomcat server configured by attributes.",
	"tomcat-6":    "Runs a Tomcat server configured by a file.",
}

// addHelp fills in the descriptions of a built-in type.
func (t *Type) addHelp() {
	t.About = typeHelp[t.Name]
	for i, p := range t.Parameters {
		t.Parameters[i].About = cmp.Or(parameterHelp[t.Name+" "+p.Name], parameterHelp[p.Name])
	}
}
