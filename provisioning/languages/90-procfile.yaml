# Scripts and committed programs, which need no build.
name: a Procfile alone
detect: [{files: [Procfile]}]
build: [[{setting: build, value: '( \1 )'}]]
path: [bin]
# Each language buffers output that does not go to a terminal in its own way.
wrapper: [stdbuf, -oL]
env: [PYTHONUNBUFFERED=1]
rules:
  - {all: [perl], env: ["PERL5OPT=-M5;$|=1"]}
  - all: [ruby]
    packages: ruby
    build: echo 'STDOUT.sync = true' >.unbuffered.rb
    env: ["RUBYOPT=-r${self:buildDir}/.unbuffered.rb"]
  - {files: [Gemfile], note: 'warning: the gems of Gemfile are not installed. Set build.command in the app''s settings'}
perl: [{files: [Procfile], pattern: perl}, {files: ["**/*.pl"]}]
ruby: [{files: [Procfile], pattern: '[: ]ruby |\.rb( |$)'}]
caches: [__pycache__]
