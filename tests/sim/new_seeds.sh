#!/bin/bash
# Runs a simulator on seeds that are drawn now, and prints the command that repeats the run.
#
#   tests/sim/new_seeds.sh COUNT SIMULATOR [OPTION...]
set -euo pipefail

first=$((1000000 + SRANDOM % 1000000000)) # above all seeds of the other tests
command=("${@:2}" --seeds "$first-$((first + $1 - 1))")
"${command[@]}" || {
    echo "to repeat it: ${command[*]}"
    exit 1
}
