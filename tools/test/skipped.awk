# Groups the "Skipped" section of a gotestsum summary by reason, with one line per package.

function record(key) {
	if (test == "") return
	key = reason SUBSEP package
	if (!(reason in packages)) reasons[++count] = reason
	if (!(key in tests)) packages[reason] = packages[reason] " " package
	tests[key] = tests[key] " " test
}

/^=== SKIP: / {
	record()
	package = $3
	test = $4
	reason = "no reason given"
}

# The reason is the last message that the test logged.
sub(/^ +[^ ]+\.go:[0-9]+: ((SKIPPED|NOT TESTED)[,:]? +)?/, "") { reason = $0 }

END {
	record()
	for (i = 1; i <= count; i++) {
		print "Skipped: " reasons[i]
		n = split(packages[reasons[i]], names)
		for (j = 1; j <= n; j++) print "  " names[j] ":" tests[reasons[i], names[j]]
	}
}
