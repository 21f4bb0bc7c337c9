package resource

// tomcatStart starts the JVM in the background. The configuration file is a shell fragment
// that overrides the attributes. RHEL has no catalina.sh, so the script does not use it.
const tomcatStart = `set -a
mark=$1 pidfile=$2 TOMCAT_USER=$4 CATALINA_BASE=$5 CATALINA_OPTS=$6
. "$3"
set -e
: "${CATALINA_HOME:=$CATALINA_BASE}" "${CATALINA_HOME:?is not set in $3}" "${CATALINA_BASE:=$CATALINA_HOME}" "${TOMCAT_USER:=tomcat}"
group=$(id -g "$TOMCAT_USER")
cd "$CATALINA_BASE"
setsid setpriv --reuid "$TOMCAT_USER" --regid "$group" --init-groups sh -c 'exec "$@" >>logs/catalina.out 2>&1' sh \
	"${JAVA_HOME:+$JAVA_HOME/bin/}java" "$mark" $JAVA_OPTS $CATALINA_OPTS \
	-classpath "${CLASSPATH:+$CLASSPATH:}$CATALINA_HOME/bin/bootstrap.jar:$CATALINA_HOME/bin/tomcat-juli.jar" \
	-Dcatalina.home="$CATALINA_HOME" -Dcatalina.base="$CATALINA_BASE" -Djava.io.tmpdir="${CATALINA_TMPDIR:-/tmp}" \
	-Djava.util.logging.manager=org.apache.juli.ClassLoaderLogManager -Djava.util.logging.config.file=conf/logging.properties \
	org.apache.catalina.startup.Bootstrap start </dev/null >/dev/null 2>&1 &
echo $! >"$pidfile"
sleep 1 # a JVM with wrong paths or options exits at once`

// tomcat runs the Tomcat installation that the configuration file names, whatever the Tomcat version.
func (t *task) tomcat() error {
	file := t.pidFile()
	mark := "-Dcluster.pidfile=" + file
	return t.server("tomcat", file, mark, func() []string {
		return []string{"bash", "--posix", "-c", tomcatStart, "tomcat", mark, file,
			t.attr("config_file"), t.attr("tomcat_user"), t.attr("catalina_base"), t.attr("catalina_options")}
	})
}
