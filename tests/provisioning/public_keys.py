"""Well-formed SSH keys, for tests in which nobody logs in."""

ANN, BOB = ("ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI" + letter * 43 for letter in "AB")
