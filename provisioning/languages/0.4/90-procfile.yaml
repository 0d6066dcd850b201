# Scripts and committed programs, which need no build.
name: a Procfile alone
detect: [{files: [Procfile]}]
path: [bin]
