# What a push advises about an app that has failed, and has never run. The rules read the file "manifest", and "build.log"
# or "process.log". A log is the app's text, so a group that gets into a command matches only plain characters.
detect:
  - files: [manifest]
    pattern: '^# Do not edit: each push derives'
    unless: [{files: [manifest], pattern: '^# Do not edit: each push derives.*\((Compose|Dockerfile)\)'}]

# In each of these steps, the first rule that matches counts.
failures:
  - - files: [process.log]
      pattern: '([Pp]ermission denied|EACCES)[^/]*(/dev/[A-Za-z0-9_/.:-]*[A-Za-z0-9])'
      note: 'It may not open a device. On the Pi that has the device, run: ssh covey@PI settings APP set devices=\2'
    - files: [process.log]
      pattern: '(/dev/[A-Za-z0-9_/.:-]*[A-Za-z0-9])[^/]*[Pp]ermission denied'
      note: 'It may not open a device. On the Pi that has the device, run: ssh covey@PI settings APP set devices=\1'
    - files: [process.log]
      pattern: 'can not open gpiochip|No access to /dev/mem'
      note: 'It may not use the pins. On the Pi that has them, allow that: ssh covey@PI settings APP set devices=/dev/gpiochip0,/dev/gpiomem'
    - files: [process.log]
      pattern: 'No module named .(gpiozero|lgpio|picamera2|libcamera|smbus2?|spidev)\b'
      note: 'Take the module \1 from Debian: ssh covey@PI settings APP set packages=python3-\1'
    - files: [build.log]
      pattern: 'Failed (to build|building wheel for) .?lgpio'
      note: 'Remove lgpio from its requirements, and take it from Debian: ssh covey@PI settings APP set packages=python3-lgpio'
    - files: [process.log]
      pattern: 'BadPinFactory'
      note: 'Take its driver for the pins from Debian: ssh covey@PI settings APP set packages=python3-lgpio devices=/dev/gpiochip0'
    - files: [build.log]
      pattern: 'cannot tell what to run: the build made [0-9]+ programs \(([A-Za-z0-9_./ -]+)'
      note: |
        Its programs are: \1
        Name the server among them: ssh covey@PI settings APP set processes.web=PROGRAM
    - files: [build.log]
      pattern: 'the build has made no site'
      note: |
        If it is a server: ssh covey@PI settings APP set "processes.web='COMMAND'"
        If it is a site:   ssh covey@PI settings APP set processes.static=FOLDER
    - files: [build.log]
      pattern: 'code ERESOLVE'
      note: 'Its packages disagree about versions. To allow that: ssh covey@PI config APP set NPM_CONFIG_LEGACY_PEER_DEPS=true'
    - files: [build.log]
      pattern: '(pg_config|mysql_config|pkg-config)[^.]* not found|command .[a-z0-9_/-]*(gcc|g\+\+). failed: No such|Python\.h: No such|not found: make'
      note: |
        It needs a compiler:
          ssh covey@PI settings APP set "build.packages=build-essential,pkg-config,python3-dev,libffi-dev,libpq-dev"
    - files: [build.log]
      pattern: 'Requires-Python >= ?(3\.1[2-9])'
      all: [{files: [build.log], pattern: 'No matching distribution'}]
      note: 'A package may need a newer Python: ssh covey@PI settings APP set source.version=\1'
    - files: [process.log]
      pattern: '^SyntaxError: (f-string|invalid syntax|expected)|cannot import name .* from .typing. '
      note: 'It may need a newer Python: ssh covey@PI settings APP set source.version=3.13'
    - files: [process.log]
      pattern: 'No module named .pkg_resources'
      note: |
        It needs an older setuptools: ssh covey@PI settings APP set "source.build='pip install setuptools==80.9.0'"
    - all: [has-outdated-packages, {files: [manifest], pattern: 'pip install -r requirements.txt'}]
      note: |
        Its packages may be too old for this Python, or for each other. To take their newest versions, and skip those that fail:
          ssh covey@PI settings APP set "source.install='grep -o ^[A-Za-z0-9][][A-Za-z0-9_.,-]* requirements.txt | xargs -n1 pip install; true'"
    - files: [process.log]
      pattern: 'variable DJANGO_SETTINGS_MODULE|No module named .[a-z0-9_]+(\.settings|_conf\b)'
      all: [{files: [process.log], pattern: '[Dd]jango|DJANGO'}]
      note: |
        Django does not find its settings. Name their module, such as shop.settings.base for shop/settings/base.py:
          ssh covey@PI config APP set DJANGO_SETTINGS_MODULE=MODULE
    - files: [process.log]
      pattern: 'No module named .([A-Za-z0-9_.]+)'
      note: |
        The module \1 is missing. If the app's list of packages lacks it, add the package that has it:
          ssh covey@PI settings APP set "source.build='pip install PACKAGE'"
        If Debian or Raspberry Pi OS has it, as they have gpiozero: ssh covey@PI settings APP set packages=python3-NAME
        If it is a file of settings that you are to write: ssh covey@PI files APP put PATH < FILE (in PowerShell, inside cmd /c "...")
    - files: [build.log, process.log]
      pattern: 'ERR_REQUIRE_ESM|ERR_UNKNOWN_BUILTIN_MODULE|code EBADENGINE|engine "node" is incompatible|ERR_PNPM_UNSUPPORTED_ENGINE|node: bad option|(File|crypto) is not defined'
      note: 'It may need a newer Node.js: ssh covey@PI settings APP set source.version=22'
    - files: [build.log]
      pattern: 'requires go ?1\.|is not in GOROOT|module requires Go'
      note: 'It needs a newer Go: ssh covey@PI settings APP set source.version=1.26'
    - files: [build.log]
      pattern: 'pattern [^ ]*: (no matching files|cannot embed)'
      note: 'It embeds files that are not built yet. If npm builds them: ssh covey@PI settings APP set source.frontEnd=FOLDER'
    - files: [build.log, process.log]
      pattern: '(sh|line [0-9]+|: [0-9]+): (git|make|curl|ffmpeg|npm|unzip|sqlite3): (command )?not found'
      note: 'It needs \2: ssh covey@PI settings APP set packages=\2'
    - files: [process.log]
      pattern: '(KeyError|UndefinedValueError|[Ss]et the|[Mm]issing):? .?DATABASE_URL'
      note: 'It seems to need a database: ssh covey@PI add postgres --for APP'
    - files: [process.log]
      pattern: '(KeyError|UndefinedValueError|[Ss]et the|[Mm]issing):? .?REDIS_URL'
      note: 'It seems to need Redis: ssh covey@PI add redis --for APP'
    - all: [misses-variable]
      note: 'It seems to need the variable \2: echo VALUE | ssh covey@PI config APP seal \2'
    - files: [process.log]
      pattern: '(tcp|in use:?) (127\.0\.0\.1|localhost|::1):([0-9]+)(: bind|$)'
      all: [port-in-use]
      note: |
        Another app has its port. To let both use it:
          ssh covey@PI settings APP set source.proxy=true "ports='[{name: http}, {name: backend, port: \3}]'"
    - all: [port-in-use, {files: [manifest], pattern: 'proxy\.sh'}]
      note: |
        Another app has its port. To let both use it, name its number:
          ssh covey@PI settings APP set "ports='[{name: http}, {name: backend, port: NUMBER}]'"
    - files: [process.log]
      pattern: '(tcp |in use:? |Port |bind on address \()([][0-9.:'']*(:|, ))?([0-9]+)(: bind|$| is in use|\))'
      all: [port-in-use]
      note: |
        Another app has its port. To let both use it: ssh covey@PI settings APP set "ports='[{name: http, port: \4}]'"
    - all: [port-in-use]
      note: |
        Another app has its port. To let both use it, name its number:
          ssh covey@PI settings APP set "ports='[{name: http, port: NUMBER}]'"
    - files: [process.log]
      pattern: 'no such table|relation .* does not exist'
      note: |
        Its database has no tables. Name the command that creates them, which then runs before each new version:
          ssh covey@PI settings APP set "processes.release='COMMAND'"
    - files: [process.log]
      pattern: '(:|port )5432\b|PGSQL\.5432'
      note: 'It seems to need PostgreSQL: ssh covey@PI add postgres --for APP'
    - files: [process.log]
      pattern: ':6379\b'
      note: |
        It seems to need Redis: ssh covey@PI add redis --for APP
        If no variable can name its Redis, the app can run its own, which is open to the other apps on its Pi:
          ssh covey@PI settings APP set packages=redis-server "processes.redis='redis-server --bind 127.0.0.1'"
    - files: [process.log]
      pattern: '[Rr]ead-only file system|EACCES|[Pp]ermission denied|unable to open database|SQLITE_CANTOPEN'
      note: |
        It can write only beside its code and in its $HOME. If a variable names its folder:
          ssh covey@PI config APP set 'NAME=${self:home}'
    - files: [process.log]
      pattern: 'DisallowedHost|Invalid HTTP_HOST'
      note: 'Django refuses its host name. If a variable lists the names: ssh covey@PI config APP set ALLOWED_HOSTS=.local'
  - - files: [manifest]
      pattern: '^  command: [^"]*"(\. [^;]*proxy\.sh; )?([[:print:]]*)", "'
      all: [{files: [process.log]}]
      note: 'Its command is: \2'
  # A rule of the first step names at most two commands, so that a push names at most three.
  - - files: [build.log, process.log]
      note: |
        Its README may say what it needs. A setting or a variable tries it again, as docs/guides/failed-push.md shows.
        For packages, commands and ports, see: ssh covey@PI help settings

misses-variable:
  - files: [process.log]
    pattern: '(KeyError|UndefinedValueError|[Ss]et the|\b[Ss]et|[Vv]ariables?|[Mm]issing|configure[ a-z]*):? ["''`$]?([A-Z][A-Z0-9]*_[A-Z0-9_]+|TOKEN|SECRET)'
  - files: [process.log]
    pattern: '(^|[ "''`$])([A-Z][A-Z0-9]*_[A-Z0-9_]+)["''`]? [a-z ]*(required|missing|not set|not defined|must)'
port-in-use: [{files: [process.log], pattern: '[Aa]ddress (already )?in use'}]
has-outdated-packages:
  - {files: [build.log], pattern: 'Failed (building wheel|to build)|metadata-generation-failed|subprocess-exited-with-error|ResolutionImpossible|No matching distribution'}
  - {files: [process.log], pattern: 'ImportError: cannot import name|AttributeError: module .(collections|inspect|asyncio|ssl|time)|No module named .[a-z0-9_.]*six\.moves|cannot set .is_timeout'}
