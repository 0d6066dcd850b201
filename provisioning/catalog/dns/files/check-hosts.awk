# Refuses a hosts file with a line that dnsmasq would skip. "dnsmasq --test" does not read that file.
function is_address(text, parts, i) {
    if (text ~ /^[0-9A-Fa-f]*:[0-9A-Fa-f]*:[0-9A-Fa-f:.]*$/)
        return 1
    if (split(text, parts, ".") != 4)
        return 0
    for (i = 1; i <= 4; i++)
        if (parts[i] !~ /^(0|[1-9][0-9]*)$/ || parts[i] + 0 > 255)
            return 0
    return 1
}

{ sub(/#.*|\r$/, "") }

NF == 1 || (NF > 1 && !is_address($1)) {
    print "hosts:" NR ": expected ADDRESS NAME, but found: " $0
    exit 1
}
