# Completion of cmannotifyd(8) for bash(1).
complete -W '-d -f -h -V --test' cmannotifyd
