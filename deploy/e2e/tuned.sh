#!/bin/sh
# Runs a command with two kernel settings that make thousands of short Go processes cheaper:
#
#   tuned.sh COMMAND...
#
# docs/contributing/performance.md has their effect. The tests also pass without them.

# With a timer slack of four milliseconds, the monitor thread of each Go process polls less often.
echo 4000000 >/proc/self/timerslack_ns

# Go never asks for huge pages. Debian's kernel gives them unasked, but on other kernels a compiler or a
# node spends a fifth of its time in page faults. This setting holds for the whole machine, so it is put back.
pages=/sys/kernel/mm/transparent_hugepage/enabled
if [ -w $pages ] && grep -q '\[madvise\]' $pages; then
	echo "setting $pages to 'always' until the command ends" >&2
	trap 'echo madvise >$pages' EXIT
	trap 'exit 130' HUP INT TERM
	echo always >$pages
fi
"$@"
