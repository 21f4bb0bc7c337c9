package resource

import (
	"path/filepath"
	"regexp"
)

// oracleListener runs an <oralistener>. The OCF agent oralsnr is unsuitable, because it requires an Oracle
// system ID (SID).
func (t *task) oracleListener() error {
	running, err := t.listenerRunning()
	switch action := t.call.Action; {
	case err != nil:
		return err
	case action == "start" && !running:
		return t.lsnrctl("start")
	case action == "stop" && running:
		return t.lsnrctl("stop")
	case action == "stop":
		return nil
	case !running:
		return t.fail(notRunning, "listener %s is not running", t.attr("name"))
	}
	return t.lsnrctl("status")
}

// listenerRunning reports whether the listener's process exists. It does not use lsnrctl, which could
// reach a listener on another node, and may be on a file system that is not mounted here.
func (t *task) listenerRunning() (bool, error) {
	home, name := regexp.QuoteMeta(filepath.Clean(t.attr("home"))), regexp.QuoteMeta(t.attr("name"))
	_, err := t.run("pgrep", "--full", "--ignore-case", "^"+home+"/+bin/tnslsnr "+name+"( |$)")
	if exitCode(err) == 1 {
		return false, nil
	}
	return err == nil, err
}

// lsnrctl runs a listener command as the Oracle user.
func (t *task) lsnrctl(command string) error {
	home := filepath.Clean(t.attr("home"))
	env := []string{"PATH=" + path, "LC_ALL=C", "ORACLE_HOME=" + home}
	if dir := t.attr("tns_admin"); dir != "" {
		env = append(env, "TNS_ADMIN="+dir)
	}
	return t.exec(t.ctx, t.call, env, "/sbin/runuser", "-u", t.attr("user"), "--", home+"/bin/lsnrctl", command, t.attr("name"))
}
