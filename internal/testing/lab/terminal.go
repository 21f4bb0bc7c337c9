package lab

import "fangnetz/internal/sys/ssh"

// OnTerminal returns a shell command that runs another one on a terminal. `dialog` has pairs of a prompt and the line
// to type at it. Typing ahead does not work, because ssh discards pending input.
func OnTerminal(command string, dialog ...string) string {
	const script = `import os, pty, sys, time
pid, fd = pty.fork()
if pid == 0:
    os.execvp("sh", ["sh", "-c", sys.argv[1]])
seen = ""
while True:
    try:
        text = os.read(fd, 4096).decode(errors="replace")
    except OSError:
        sys.exit(os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]))
    print(text, end="", flush=True)
    seen += text
    for prompt, line in zip(sys.argv[2::2], sys.argv[3::2]):
        if prompt in seen:
            seen = ""
            time.sleep(0.5)  # some programs turn the echo off after the prompt
            os.write(fd, line.encode() + b"\n")
`
	line := "python3 -c"
	for _, word := range append([]string{script, command}, dialog...) {
		line += " " + ssh.Quote(word)
	}
	return line
}
