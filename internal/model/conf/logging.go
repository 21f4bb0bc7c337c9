package conf

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/beevik/etree"
)

// Priority is a syslog priority. Lower numbers are more severe.
type Priority int

// The priorities of syslog(3).
const (
	LogEmerg Priority = iota
	LogAlert
	LogCrit
	LogErr
	LogWarning
	LogNotice
	LogInfo
	LogDebug
)

// The names of the syslog priorities and facilities, indexed by number.
var (
	priorities = strings.Fields("emerg alert crit err warning notice info debug")
	facilities = strings.Split("kern,user,mail,daemon,auth,syslog,lpr,news,uucp,cron,authpriv,ftp,,,,,local0,local1,local2,local3,local4,local5,local6,local7", ",")
)

// ParsePriority returns the priority with the given name and reports whether the name is valid.
func ParsePriority(name string) (Priority, bool) {
	name = strings.ToLower(name)
	if standard, ok := map[string]string{"error": "err", "warn": "warning"}[name]; ok {
		name = standard
	}
	i := slices.Index(priorities, name)
	return Priority(i), i >= 0
}

// logDaemons are the RHCS daemons whose logs cmand writes.
var logDaemons = []string{"rgmanager", "fenced"}

// Log is the logging configuration of one of the logDaemons.
type Log struct {
	ToSyslog, ToFile, Debug      bool
	Facility                     int
	SyslogPriority, FilePriority Priority
	File                         string // if empty, DAEMON.log in cmand's log directory
}

var defaultLog = Log{ToSyslog: true, ToFile: true, Facility: slices.Index(facilities, "local4"), SyslogPriority: LogInfo, FilePriority: LogInfo}

// Log returns the logging configuration of a daemon.
func (c *Config) Log(daemon string) Log {
	if l, ok := c.Logs[daemon]; ok {
		return l
	}
	return defaultLog
}

var logAttributes = []Attribute{
	{"to_syslog", YesNo, "", "yes", "Send messages to syslog under the RHCS daemon's name.", RHCS},
	{"to_logfile", YesNo, "", "yes", "Write messages to the log file.", RHCS},
	{"syslog_facility", Text, "", "local4", "Syslog facility, such as daemon or local0 to local7.", RHCS},
	{"syslog_priority", Text, "", "info", "Lowest priority sent to syslog: emerg, alert, crit, err, warning, notice, info or debug.", RHCS},
	{"logfile_priority", Text, "", "info", "Lowest priority written to the log file.", RHCS},
	{"logfile", Text, "", "", "Absolute path of the log file. The default is /var/log/cluster/DAEMON.log.", RHCS},
	{"debug", YesNo, "", "off", "Write all messages to the log file, including each cluster event and action.", RHCS},
}

var logRules = []Rule{
	{Element: "logging", In: "cluster", Meaning: "Syslog and log file settings. Changes apply immediately. They do not reduce the output of journalctl -u cmand.",
		Children: "logging_daemon", Attrs: logAttributes},
	{Element: "logging_daemon", In: "logging", Meaning: "Overrides the logging settings for one RHCS daemon.", Other: "subsys",
		Attrs: append([]Attribute{{"name", Text, "", "", "Either rgmanager or fenced. corosync and qdiskd always log to their files in /var/log/cluster.", RHCS}}, logAttributes...)},
}

// otherRHCSDaemons are the valid names of a <logging_daemon> whose settings have no effect.
const otherRHCSDaemons = "corosync qdiskd groupd dlm_controld gfs_controld cmannotifyd"

// logging reads <logging>. The older log_level and log_facility attributes of <rm> override it for rgmanager,
// and <logging_daemon> overrides both.
func (r *reader) logging(root *etree.Element, c *Config) {
	logging, common := r.one(root, "logging"), defaultLog
	r.logSettings(logging, &common)
	logs := map[string]*Log{}
	for _, daemon := range logDaemons {
		logs[daemon] = new(common)
	}
	r.oldLogSettings(root.SelectElement("rm"), logs["rgmanager"])
	for _, e := range all(logging, "logging_daemon") {
		if name, _ := attr(e, "name"); logs[name] != nil {
			r.logSettings(e, logs[name])
		} else if !hasWord(otherRHCSDaemons, name) {
			r.ignore(e, "name", "logging settings for unknown daemon %q are ignored: expected %s", name, strings.Join(logDaemons, " or "))
		} else {
			r.fault(Advice, e, "name", "logging settings for %q are ignored: they apply only to %s", name, strings.Join(logDaemons, ", "))
		}
	}
	for daemon, l := range logs {
		if *l == defaultLog {
			continue
		}
		if c.Logs == nil {
			c.Logs = map[string]Log{}
		}
		c.Logs[daemon] = *l
	}
}

func (r *reader) logSettings(e *etree.Element, l *Log) {
	r.yes(e, "to_syslog", &l.ToSyslog)
	r.yes(e, "to_logfile", &l.ToFile)
	r.yes(e, "debug", &l.Debug)
	r.facility(e, "syslog_facility", &l.Facility)
	r.logPriority(e, "syslog_priority", &l.SyslogPriority)
	r.logPriority(e, "logfile_priority", &l.FilePriority)
	if file, _ := attr(e, "logfile"); filepath.IsAbs(file) {
		l.File = file
	} else if file != "" {
		r.ignore(e, "logfile", "logfile %q is ignored: expected an absolute path", file)
	}
}

// oldLogSettings reads RHEL 5's log_facility and log_level.
func (r *reader) oldLogSettings(e *etree.Element, l *Log) {
	r.facility(e, "log_facility", &l.Facility)
	switch level, given := attr(e, "log_level"); {
	case isNumber(level) && atoi(level) >= 0:
		l.SyslogPriority = min(Priority(atoi(level)), LogDebug)
		l.FilePriority = l.SyslogPriority
	case given:
		r.ignore(e, "log_level", "log_level %q is ignored: expected 0 to 7", level)
	}
}

func (r *reader) facility(e *etree.Element, key string, to *int) {
	name, _ := attr(e, key)
	switch i := slices.Index(facilities, strings.ToLower(name)); {
	case name == "":
	case i < 0:
		r.ignore(e, key, "%s %q is ignored: expected a syslog facility such as daemon or local4", key, name)
	default:
		*to = i
	}
}

func (r *reader) logPriority(e *etree.Element, key string, to *Priority) {
	name, _ := attr(e, key)
	if p, ok := ParsePriority(name); ok {
		*to = p
	} else if name != "" {
		r.ignore(e, key, "%s %q is ignored: expected one of %s", key, name, strings.Join(priorities, ", "))
	}
}
