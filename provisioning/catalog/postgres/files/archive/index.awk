# Answers a question about the log archive, from the lines that "index" in common.sh lists. It changes nothing.
#   unstored HORIZON   "SEGMENT END" of each finished segment that only pg_wal has
#   bases              "FILE END TIME IS_OPEN LOG_KB" of each base backup, oldest first. An open one has all log
#                      up to now, and LOG_KB is the size of the log since its start
#   spans              "FROM TO" of the times that can be recovered
#   plan TIME          "BASE MOMENT FROM TO SKEW": the last commit up to MOMENT is before the position TO, and
#                      none before FROM is later. SKEW corrects the times of the commits between them
#   last               the position of the newest mark that more log follows
#   path "FROM TO"     the segments with these positions
# Numbers are printed with %.0f, because mawk's %d may have only 32 bits.
BEGIN {
    SEGMENT = 16777216
    STEP_S = 2       # a smaller change of the clock against the uptime is rounding
    AHEAD_S = 86400  # a mark that is further in the future was made by a wrong clock
    RECORD = 65536   # room for the record after a mark, before which a replay stops
}

function hex(digits,    i, value) {
    for (i = 1; i <= length(digits); i++)
        value = value * 16 + index("0123456789ABCDEF", substr(digits, i, 1)) - 1
    return value + 0
}

function number_of(name) {
    return hex(substr(name, 9, 8)) * 256 + hex(substr(name, 17, 8))
}

# The segment in which a timeline ends is whole only on the next timeline.
function name_of(number,    i) {
    for (i = 1; i <= ancestors && number >= int(end_of[ancestor[i]] / SEGMENT); i++)
        continue
    return sprintf("%08X%08X%08X", i <= ancestors ? ancestor[i] : timeline, int(number / 256), number % 256)
}

# What a former primary wrote after the failover is not part of this database's past.
function is_past(its_timeline, its_position) {
    if (its_timeline == timeline)
        return its_position <= position
    return its_timeline in end_of && its_position <= end_of[its_timeline]
}

$1 == "history" && split($3, half, "/") == 2 {
    ancestor[++ancestors] = $2
    end_of[$2] = hex(half[1]) * 256 * SEGMENT + hex(half[2])
}

$1 == "live" && length($2) == 24 { live[$2] }

$1 == "file" && $2 ~ /^[0-9A-F]+\.zst$/ { stored_kb[substr($2, 1, 24)] = $3 }

$1 == "file" && $2 ~ /^[0-9A-F]+\.[0-9]+\.[0-9]+\.tar\.zst$/ {
    split($2, part, ".")
    if (is_past(hex(substr($2, 1, 8)), part[2] + 0)) {
        base[++bases] = $2
        base_end[bases] = part[2] + 0
    }
}

# A Pi has no hardware clock, so the newest reading of a boot tells best when that boot began.
$1 == "mark" {
    boot = "boot " $6
    if ($4 >= newest_uptime[boot] + 0) {
        newest_uptime[boot] = $4
        booted[boot] = $5 - $4
    }
    if (is_past($2, $3))
        raw[++raws] = $0
}

# Times never decrease along the log. So of a time that a clock has shown twice, the first counts.
function correct_marks(    i, field, error) {
    for (i = 1; i <= raws; i++) {
        split(raw[i], field, " ")
        error = booted["boot " field[6]] + field[4] - field[5]
        if (error >= -STEP_S && error <= STEP_S)
            error = 0
        if (field[5] + error > clock + AHEAD_S)
            continue
        at[++marks] = field[3] + 0
        skew[marks] = error
        time[marks] = field[5] + error
        if (marks > 1 && time[marks] < time[marks - 1])
            time[marks] = time[marks - 1]
    }
}

# Finds the first and the last mark that a replay of this base backup can reach.
function measure_base(b,    number, name, m) {
    for (number = number_of(base[b]); number * SEGMENT < position; number++) {
        name = name_of(number)
        if (name in stored_kb)
            log_kb[b] += stored_kb[name]
        else if (!(name in live))
            break
    }
    is_open[b] = number * SEGMENT >= position
    for (m = 1; m < marks && at[m] < base_end[b]; m++)
        continue
    first[b] = m
    while (m < marks && (is_open[b] || at[m + 1] + RECORD <= number * SEGMENT))
        m++
    last[b] = m
}

function print_unstored(    name, number, oldest) {
    oldest = int(position / SEGMENT)
    for (name in live)
        if (number_of(name) < oldest)
            oldest = number_of(name)
    for (number = oldest; (number + 1) * SEGMENT <= position; number++) {
        name = name_of(number)
        if (name in live && !(name in stored_kb) && substr(name, 9) >= argument "")
            printf "%s %.0f\n", name, (number + 1) * SEGMENT
    }
}

function print_spans(    b, from, to) {
    for (b = 1; b <= bases; b++) {
        if (time[first[b]] > to) {
            if (from < to)
                printf "%.0f %.0f\n", from, to - 1
            from = time[first[b]]
        }
        if (time[last[b]] > to)
            to = time[last[b]]
    }
    if (from < to)
        printf "%.0f %.0f\n", from, to - 1
}

# The times of marks are rounded up, so the search goes on for a second more.
function print_plan(moment, has_fraction,    b, m, to) {
    if (moment >= time[marks])
        moment = time[marks] - 1
    for (b = bases; b >= 1; b--) {
        if (moment < time[first[b]] || moment >= time[last[b]])
            continue
        # The last mark before a gap was made during this second, and the commits after it are out of reach.
        if (has_fraction && !is_open[b] && moment == time[last[b]] - 1)
            continue
        for (m = first[b]; time[m + 1] <= moment && at[m + 1] < position; m++)
            continue
        for (to = m + 1; to < last[b] && time[to] <= moment + 1 && skew[to] == skew[m]; to++)
            continue
        printf "%s %.0f %.0f %.0f %.0f\n", base[b], moment, at[m], at[to], skew[m]
        return
    }
}

END {
    correct_marks()
    for (b = 1; b <= bases; b++)
        measure_base(b)
    if (question == "unstored") {
        print_unstored()
    } else if (question == "bases") {
        for (b = 1; b <= bases; b++)
            printf "%s %.0f %.0f %d %.0f\n", base[b], base_end[b], time[first[b]], is_open[b], log_kb[b]
    } else if (question == "spans") {
        print_spans()
    } else if (question == "plan") {
        split(argument, part, ".")
        print_plan(part[1] + 0, part[2] + 0 > 0)
    } else if (question == "last") {
        for (m = marks; m >= 1 && at[m] >= position; m--)
            continue
        printf "%.0f\n", at[m]
    } else if (question == "path") {
        split(argument, range, " ")
        for (number = int(range[1] / SEGMENT); number * SEGMENT < range[2] + 0; number++)
            print name_of(number)
    }
}
