package conf

import (
	"strings"
	"testing"
)

func TestLoggingPrecedenceAndFaults(t *testing.T) {
	doc, err := Parse("c", []byte(`<cluster name="a" config_version="1">
<logging syslog_facility="daemon" syslog_priority="error" logfile_priority="loud" logfile="x.log">
<logging_daemon name="rgmanager" logfile_priority="crit"/><logging_daemon name="fenced" to_syslog="no" debug="on" syslog_facility="local9"/>
<logging_daemon name="groupd"/><logging_daemon name="rgmanger"/></logging>
<rm log_level="5"><events><event name="follow" file="/f.sl"/></events></rm></cluster>`))
	if err != nil {
		t.Fatal(err)
	}
	c, faults := doc.Config()
	for daemon, want := range map[string]Log{
		"rgmanager": {ToSyslog: true, ToFile: true, Facility: 3, SyslogPriority: LogNotice, FilePriority: LogCrit},
		"fenced":    {ToFile: true, Debug: true, Facility: 3, SyslogPriority: LogErr, FilePriority: LogInfo},
	} {
		if got := c.Log(daemon); got != want {
			t.Errorf("%s: %+v; want %+v", daemon, got, want)
		}
	}
	for _, want := range []string{`"loud" is ignored`, `"x.log" is ignored`, `"local9" is ignored`, `for "groupd" are ignored`,
		`warning: logging settings for unknown daemon "rgmanger"`, `warning: event script "follow" is never run`} {
		if !strings.Contains(faults.Error(), want) {
			t.Errorf("no %s in\n%v", want, faults)
		}
	}
}
