name: Python
detect:
  - {files: [requirements.txt, pyproject.toml, Pipfile, setup.py, "requirements/*.txt"]}
  - {files: [Procfile], pattern: '^[a-z]+: *python ', unless: [{files: [package.json, composer.json]}]}
  - setting: install
    all: [{files: ["**/*.py"]}]
    unless: [{files: [package.json]}, program-in-folder]
  - {files: [app.py, main.py, server.py], unless: [{all: [node-start], unless: [{when: processes}]}]}
unless: [declared-site, node-process, {when: front-end}, {files: [Procfile], pattern: '^web: *(vendor/bin/)?heroku-php-'}]
toolchain: python
debian12: "3.11.2"
debian13: "3.13.5"
version:
  - {setting: version, value: '\1'}
  - {files: [.python-version, runtime.txt], pattern: '^ *(python-)?([[:alnum:]][[:graph:]]*)', value: '\2'}
  - {files: [.tool-versions], pattern: '^python +([[:graph:]]+)', value: '\1'}
  - {files: [pyproject.toml], pattern: '^(requires-)?python *= *["'']([^"''[:cntrl:]]+)', value: '\2'}
  - {files: [setup.py], pattern: 'python_requires *= *["'']([^"''[:cntrl:]]+)', value: '\1'}
  - {files: [Pipfile], pattern: '^python_(full_)?version *= *["'']([0-9.]+)', value: '\2'}
  - {files: [requirements.txt], pattern: '^[Dd]jango(\[[a-z0-9,]*\])? *[=>~]= *6', value: ">=3.12", note: Django 6}
dependencies:
  - {files: [requirements.txt, "requirements/*.txt", Pipfile, pyproject.toml], pattern: '^ *(\1)([^a-z0-9_.-]|$)'}
  - {files: [pyproject.toml, setup.py, Pipfile.lock], pattern: '["''](\1)[^a-z0-9_.-]'}
  - {files: [uv.lock, poetry.lock], pattern: '^name = "(\1)"'}

build:
  # The pinned Python was compiled with clang, and would call that for extensions.
  - - when: pinned
      install: ${download:python}/bin/python3 -m venv .venv
      build: export CC=gcc CXX=g++
    - {install: python3 -m venv .venv, packages: python3, buildPackages: python3-venv}
  - - all: [{when: pinned}, {when: python-modules}]
      note: "Debian's Python modules work only with Debian's Python, and this app asks for another version"
  # The build has no Git history from which these could take the app's version.
  - - files: [pyproject.toml, setup.py, setup.cfg]
      pattern: 'setuptools.scm|hatch.vcs'
      value: |
        [ -e PKG-INFO ] || printf 'Metadata-Version: 2.1\nName: app\nVersion: 0.0.0\n' >PKG-INFO
  - - value: |
        . .venv/bin/activate
        export MAX_CONCURRENCY=${BUILD_JOBS:-1} CMAKE_BUILD_PARALLEL_LEVEL=${BUILD_JOBS:-1}
        touch "$TMPDIR/installing"
  # An installer stays out of the app's venv, where it would change the versions of libraries.
  - - files: [uv.lock, poetry.lock, Pipfile]
      unless: [{files: [requirements.txt]}]
      install: |
        python -m venv "$TMPDIR/tools"
        tools=$TMPDIR/tools/bin
  - - all: [old-pyyaml]
      install: |
        printf 'Cython<3\n' >"$TMPDIR/old.txt"
        export PIP_CONSTRAINT=${PIP_CONSTRAINT:-$TMPDIR/old.txt} PIP_BUILD_CONSTRAINT=${PIP_BUILD_CONSTRAINT:-$TMPDIR/old.txt}
  - - {setting: install, install: '( \1 )'}
    - {files: [requirements.txt], install: pip install -r requirements.txt}
    # Only pip asks piwheels, whose wheels have other hashes than those in a lock file.
    - files: [uv.lock]
      when: 32-bit
      install: |
        "$tools/pip" install uv
        "$tools/uv" export --python .venv/bin/python --frozen --no-dev --no-hashes >"$TMPDIR/locked.txt"
        pip install -r "$TMPDIR/locked.txt"
    - files: [uv.lock]
      install: |
        "$tools/pip" install uv
        "$tools/uv" sync --python .venv/bin/python --frozen --no-dev --inexact --compile-bytecode --link-mode copy
    - files: [poetry.lock]
      all: [needs-pip]
      buildPackages: gcc, libc6-dev, python3-dev, libffi-dev
      install: |
        "$tools/pip" install poetry poetry-plugin-export
        "$tools/poetry" export --only main --without-hashes --output "$TMPDIR/locked.txt"
        pip install -r "$TMPDIR/locked.txt"
    - files: [poetry.lock]
      install: |
        "$tools/pip" install poetry
        PYTHONWARNINGS=ignore "$tools/poetry" install --only main --no-root --compile
    - files: [Pipfile]
      install: |
        "$tools/pip" install pipenv
        [ -f Pipfile.lock ] || "$tools/pipenv" lock
        "$tools/pipenv" requirements >"$TMPDIR/locked.txt"
        pip install -r "$TMPDIR/locked.txt"
    - files: ["requirements/prod*.txt", requirements/base.txt, requirements/common.txt, "requirements/*.txt"]
      unless: [{files: [pyproject.toml], pattern: '^dependencies'}, is-package]
      install: pip install -r \p
    # The venv has a copy of the app, so it keeps what is needed to make the next one without the internet.
    - all: [is-package]
      install: |
        pip install .
        python -c 'import os, tomllib
        project = tomllib.load(open("pyproject.toml", "rb")) if os.path.exists("pyproject.toml") else {}
        print(*project.get("build-system", {}).get("requires", ["setuptools"]), "wheel", sep="\n")' >"$TMPDIR/listed.txt"
        pip wheel --quiet --wheel-dir .venv/wheels -r "$TMPDIR/listed.txt" || true
      build: |
        again="pip install --quiet --no-deps --force-reinstall ."
        [ -z "$BUILD_REUSED" ] || $again --no-index --find-links .venv/wheels 2>/dev/null || $again
    # This project is no package, and pip would refuse to make one of several modules.
    - files: [pyproject.toml]
      install: |
        python -c 'import sys, tomllib
        for line in tomllib.load(sys.stdin.buffer).get("project", {}).get("dependencies", []):
            print(line)' <pyproject.toml >"$TMPDIR/listed.txt"
        pip install -r "$TMPDIR/listed.txt"
  - - value: |
        cat >>"$TMPDIR/dependencies" <<END
        keep .venv
        from *requirements* *constraints* pyproject.toml setup.py setup.cfg Pipfile* *.lock uv.toml *.whl *.tar.gz
        from $(sed -nE 's,^(-[rc]|--requirement|--constraint)[ =]*(.*/)?,,p' requirements.txt 2>/dev/null | tr '\r\n' '  ')
        move bin pyvenv.cfg *.pth *.egg-link __editable__* direct_url.json
        END
  # Every change counts if the installer has copied code of the app, or has written files among it.
  - - {all: [is-package], unless: [{setting: install}, {files: [requirements.txt, uv.lock, poetry.lock, Pipfile]}]}
    - install: |
        if grep -qsE '"dir_info": *[{]("editable": *false)?[}]' .venv/lib/*/site-packages/*/direct_url.json ||
          find . -name '.?*' -prune -o -name '*.egg-info' -prune -o -type f -cnewer "$TMPDIR/installing" \
            ! -name '*.pyc' ! -name '*.lock' -print | grep -q .
        then echo 'from *' >>"$TMPDIR/dependencies"; fi
  # Only now, because pip would take any module of the Pi for installed, without its programs.
  - - all: [{when: debian}, {when: python-modules}]
      value: sed -i 's/^include-system-site-packages.*/include-system-site-packages = true/' .venv/pyvenv.cfg
  - - {setting: build, value: '( \1 )'}
  - - {all: [collected-files], value: 'cp \p "$TMPDIR/committed.json"'}
  # Settings often insist on these variables, which collectstatic does not use.
  - - all: [django, {files: ["**/*.py"], except: not-the-app, pattern: 'STATIC_ROOT|django_(on_)?heroku|STORAGES?\b'}]
      value: |
        SECRET_KEY=build DJANGO_SECRET_KEY=build DATABASE_URL=sqlite://:memory: python \p collectstatic --no-input ||
          echo "collectstatic has failed, so static files may be missing"
  # Its author may have collected files whose sources are not in the repository, and the new list lacks those.
  - - all: [collected-files]
      value: |
        python -c 'import json, sys
        old, new = (json.load(open(path)) for path in sys.argv[1:])
        new["paths"] = {**old["paths"], **new["paths"]}
        json.dump(new, open(sys.argv[2], "w"))' "$TMPDIR/committed.json" \p || true
collected-files: [{files: ["**/staticfiles.json"], except: not-the-app, all: [django]}]
django: [{files: [manage.py, "*/manage.py"], except: not-the-app, pattern: "django|DJANGO"}]
# These versions have no wheel for today's Python, and do not compile with Cython 3. Only pip takes constraints for a build.
old-pyyaml:
  - {files: [requirements.txt, "requirements/*.txt"], pattern: '^[Pp]y[Yy][Aa][Mm][Ll] *[=~]= *5\.4'}
  - {files: [poetry.lock], pattern: '^name = "[Pp]y[Yy][Aa][Mm][Ll]"[[:space:]]+version = "5\.4'}
needs-pip: [{when: 32-bit}, old-pyyaml]
program-in-folder:
  - files: ["*/requirements.txt", "*/pyproject.toml", "*/Pipfile", "*/package.json"]
    except: not-the-app
    unless: [{files: ["*.py"]}, {setting: folder}]
is-package:
  - {files: [pyproject.toml], pattern: '^\[(build-system|project\.scripts|tool\.setuptools)'}
  - {files: [setup.py]}

web:
  - {files: [Procfile], pattern: '^wsgi: *([A-Za-z0-9_.:]+)', value: 'gunicorn \1', then: gunicorn}
  - all: [django-project, {uses: channels|daphne}, {files: ["*/asgi.py", "*/*/asgi.py"]}]
    value: python \p migrate --no-input && uvicorn \1.asgi:application --app-dir \d --host $HOST --port $PORT
    then: uvicorn
  # Without a database, Django's migrate fails.
  - files: ["*/wsgi.py", "*/*/wsgi.py"]
    except: not-the-app
    pattern: 'DJANGO_SETTINGS_MODULE.,[[:space:]]*.([A-Za-z0-9_]+)\.settings'
    all: [{files: ["**/*.py"], pattern: ^INSTALLED_APPS}]
    unless: [{files: ["**/*.py"], pattern: 'DATABASES|django\.db|django_(on_)?heroku'}]
    value: gunicorn \1.wsgi --pythonpath \d/..
    then: gunicorn
  - {all: [django-project, {files: [manage.py]}], value: 'python manage.py migrate --no-input && gunicorn \1.wsgi', then: gunicorn}
  - {all: [django-project], value: 'cd \d && python manage.py migrate --no-input && gunicorn \1.wsgi', then: gunicorn}
  # Flask-SocketIO chooses its server by the installed packages, as it does for its author.
  - all: [runs-socketio, {files: [migrations/alembic.ini]}, {uses: flask.migrate}]
    value: flask --app \m db upgrade && python .serve.py \m
    then: main-block
  - {all: [runs-socketio], value: 'python .serve.py \m', then: main-block}
  - all: [flask, {files: [migrations/alembic.ini]}, {uses: flask.migrate}]
    value: flask --app \m:\1 db upgrade && gunicorn --pythonpath src \m:\1
    then: gunicorn
  # gunicorn would skip the main block. So that runs, with Waitress in place of the development server.
  - all: [prepares-in-main, flask]
    unless: [drops-tables]
    value: python .serve.py \m
    then: main-block
  - {all: [flask], value: 'gunicorn \m:\1 --pythonpath src', then: gunicorn}
  # The app may import the modules beside it by their bare names. They come last, and so hide no library.
  - files: [app.py, main.py, server.py, "*.py", "*/main.py", "*/app.py"]
    except: not-the-app
    pattern: '^([A-Za-z_]+)(: *[A-Za-z]+)? *= *(fastapi\.)?(FastAPI|Starlette|Quart)\('
    unless: [other-program]
    value: uvicorn \m:\1 --host $HOST --port $PORT
    build: echo ../../../../\d >"$(echo .venv/lib/python3*/site-packages)/beside-app.pth"
    then: uvicorn
  - files: [streamlit_app.py, app.py, main.py]
    pattern: '^import streamlit'
    value: streamlit run \p --server.address $HOST --server.port $PORT --server.headless true
  - files: [app.py, "*/__init__.py", "src/*/__init__.py"]
    except: not-the-app
    pattern: '^def create_app\((\)|[a-z_]+ *=)'
    all: [{uses: flask}]
    unless: [other-program]
    value: gunicorn '\m:create_app()' --pythonpath src
    then: gunicorn
  - files: [bot.py, main.py, app.py, run.py]
    all: [bot-library]
    unless: [may-listen]
    value: python \p
    worker: true
    then: worker
  - {files: [app.py, main.py, server.py], all: [binds-localhost], value: python \f.py, proxy: true}
  - {files: [app.py, main.py, server.py, bot.py], value: python \f.py}
  - {files: [gunicorn.conf.py], pattern: '^wsgi_app *=', value: 'gunicorn --bind $HOST:$PORT', then: gunicorn}
  - files: ["*/wsgi.py"]
    except: not-the-app
    pattern: '^application *= *get_wsgi_application'
    all: [{files: [manage.py]}]
    value: python manage.py migrate --no-input && gunicorn \m
    then: gunicorn
  - files: [wsgi.py, "*/wsgi.py", "src/*/wsgi.py"]
    except: not-the-app
    pattern: '^(application|app) *='
    value: gunicorn \m:\1 --pythonpath src --bind $HOST:$PORT
    then: gunicorn
  # What follows is the last resort: the author's own instructions, and then a script with a usual name.
  - {all: [started-script, bot-library], unless: [may-listen], value: 'python \4', worker: true, then: worker}
  - {all: [started-script], value: 'python \4'}
  - {all: [started-module, bot-library], unless: [may-listen], value: 'python -m \3', worker: true, then: worker}
  - {all: [started-module], value: 'python -m \3'}
  - files: ["Dockerfile*"]
    pattern: '^(CMD|ENTRYPOINT) .*uvicorn.*[" ]([A-Za-z_][A-Za-z0-9_.]*:[A-Za-z_]+)([" ]|$)'
    unless: [{files: ["Dockerfile*"], pattern: --factory}]
    value: uvicorn \2 --app-dir . --host $HOST --port $PORT
    then: uvicorn
  - files: ["Dockerfile*"]
    pattern: '^(CMD|ENTRYPOINT) .*gunicorn.*[" ]([A-Za-z_][A-Za-z0-9_.]*:[A-Za-z_]+)([" ]|$)'
    unless: [{files: ["Dockerfile*"], pattern: 'uvicorn|eventlet|gevent'}]
    value: gunicorn \2 --pythonpath src --bind $HOST:$PORT
    then: gunicorn
  - {all: [usual-script, bot-library], unless: [may-listen], value: python \p, worker: true, then: worker}
  - {all: [usual-script], value: python \p}
  - files: ["*/main.py", "*/server.py", "*/web.py"]
    except: not-the-app
    pattern: '^([A-Za-z_]+) *= *(flask\.)?Flask\('
    unless: [node-start]
    value: gunicorn \m:\1
    then: gunicorn
  - all: [entry-point, bot-library]
    unless: [node-start, may-listen]
    value: '\2'
    worker: true
    then: worker
  - {all: [entry-point], unless: [node-start], value: '\2'}
started-script:
  - files: ["Dockerfile*"]
    pattern: '^(CMD|ENTRYPOINT) .*python[0-9.]*[", ]+(-u[", ]+)?(\./|/app/|/usr/src/app/)?([A-Za-z0-9_][A-Za-z0-9_/-]*\.py)[]" ]*$'
started-module:
  - {files: ["Dockerfile*"], pattern: '^(CMD|ENTRYPOINT) .*python[0-9.]*[", ]+(-u[", ]+)?-m[", ]+([A-Za-z0-9_.]+)[]" ]*$'}
# The only command that the package installs.
entry-point:
  - files: [pyproject.toml]
    pattern: '^\[(project|tool\.poetry)\.scripts\][[:space:]]+"?([A-Za-z0-9_-]+)"? *=.*[[:space:]]($|\[)'
  - files: [setup.py]
    pattern: '(console_scripts)[^[]*\[[[:space:]]*["'']([A-Za-z0-9_-]+) *=[^]"'']*["''],?[[:space:]]*\]'
  - {files: [setup.py], pattern: '\b(scripts) *= *\[["'']([A-Za-z0-9_-]+)["'']\]'}
installs-from-list: [{setting: install}, {files: [requirements.txt, uv.lock, poetry.lock, Pipfile]}]
has-commands: [{files: [pyproject.toml, setup.py, setup.cfg], pattern: '^\[(project|tool\.poetry)\.scripts\]|console_scripts|\bscripts *='}]
usual-script:
  - files: [run.py, src/main.py, src/bot.py, app/main.py, bot/main.py]
    pattern: '^if __name__'
    unless: [node-start]
gunicorn: {install: pip install gunicorn}
uvicorn: {install: pip install uvicorn websockets}
django-project:
  - files: [manage.py, "*/manage.py"]
    except: not-the-app
    pattern: 'DJANGO_SETTINGS_MODULE.,[[:space:]]*.([A-Za-z0-9_]+)\.settings'
runs-socketio:
  - files: [app.py, main.py, server.py, run.py, "*.py"]
    except: not-the-app
    pattern: '^[[:blank:]]*[A-Za-z_]*([Ii][Oo]|[Ss]ocket)\.run\( *[a-z_=]*app'
    all: [{uses: flask.socketio}]
    unless: [drops-tables]
# Waitress has no WebSockets. An app with them keeps its own server, without the debugger.
main-block:
  install: pip install waitress
  build: |
    cat >.serve.py <<'END'
    import importlib.util, os, runpy, sys
    sys.path.insert(1, os.path.abspath("src"))
    module = sys.argv.pop()
    source = open(module + ".py", "rb").read() if os.path.exists(module + ".py") else b""
    if b"\neventlet.monkey_patch(" in source:  # before anything else is imported
        import eventlet; eventlet.monkey_patch()
    if b"\nmonkey.patch_all(" in source:
        import gevent.monkey; gevent.monkey.patch_all()
    import flask, waitress
    address = {"host": os.environ["HOST"], "port": int(os.environ["PORT"])}
    plain = {**address, "debug": False, "use_reloader": False}
    run = flask.Flask.run
    def behind_proxy(app):  # or it would take its own https:// pages for another origin
        from werkzeug.middleware.proxy_fix import ProxyFix
        app.wsgi_app = ProxyFix(app.wsgi_app, x_for=0, x_proto=1)
        return app
    if importlib.util.find_spec("flask_socketio"):
        import flask_socketio, inspect
        run_io = flask_socketio.SocketIO.run
        allow = {"allow_unsafe_werkzeug": True} if "allow_unsafe" in inspect.getsource(run_io) else {}
        flask_socketio.SocketIO.run = lambda io, app, *_, **__: run_io(
            io, behind_proxy(app), **plain, **(allow if io.async_mode == "threading" else {}))
    if any(map(importlib.util.find_spec, ["flask_socketio", "simple_websocket"])):
        flask.Flask.run = lambda app, *_, **__: run(behind_proxy(app), **plain, threaded=True)
    else:
        flask.Flask.run = lambda app, *_, **__: waitress.serve(
            app, **address, threads=64, connection_limit=500, trusted_proxy="*",
            trusted_proxy_headers="x-forwarded-proto", clear_untrusted_proxy_headers=False)
    runpy.run_module(module, run_name="__main__", alter_sys=True)
    END
bot-library:
  - uses: >-
      discord|discord.py|py.cord|nextcord|disnake|hikari|python.telegram.bot|pytelegrambotapi|aiogram|telethon|pyrogram|twitchio|praw|tweepy|mastodon.py|matrix.nio|slack.bolt|schedule|apscheduler
# A call such as HTTPServer() counts, but "def server()", a bot's command, does not.
may-listen:
  - files: ["**/*.py"]
    except: not-the-app
    pattern: '\bPORT\b|[( ]port *=|(^|[^ A-Za-z_]|[^f] )[A-Za-z_]*[Ss]erver?\(|\.listen\(|run_app\(|run_webhook|^ *(from|import) (flask|fastapi|quart|bottle|tornado|sanic|dash|gradio|streamlit|nicegui|cherrypy)\b'
binds-localhost:
  - files: [app.py, main.py, server.py]
    pattern: '([Ss]erver?|run|run_app)\(.*["''](localhost|127\.0\.0\.1)["'']'
    unless: [{files: [app.py, main.py, server.py], pattern: 'debug *= *True|0\.0\.0\.0|environ|getenv'}]
has-streams:
  - {uses: flask.sock|flask.socketio|flask.sse|simple.websocket}
  - {files: ["**/*.py"], except: not-the-app, pattern: 'text/event-stream'}
# One open request would block gunicorn's default worker. A Procfile's choice stands unless the app has streams.
needs-threads:
  - unless:
      - {files: [gunicorn.conf.py], pattern: '^(threads|worker_class)'}
      - {files: [Procfile], pattern: 'gunicorn.* (-c|--config)'}
      - {files: [Procfile], pattern: '^web', unless: [has-streams]}
      - one-request-at-a-time
# Its author runs it so, and it may not be safe with threads.
one-request-at-a-time:
  - files: ["**/uwsgi*.ini"]
    except: not-the-app
    unless: [has-streams, {files: ["**/uwsgi*.ini"], pattern: '^ *(threads|processes|workers|gevent) *= *([^1 ]|1[0-9])'}]
flask:
  - files: [app.py, main.py, server.py, wsgi.py, "*.py"]
    except: not-the-app
    pattern: '^([A-Za-z_]+)(: *Flask)? *= *(flask\.)?(Flask|create_app)\('
    unless: [other-program, {uses: fastapi, unless: [{uses: flask}]}]
  - files: ["*/__init__.py", "*/app.py", "src/*.py", "src/*/*.py"]
    except: not-the-app
    pattern: '^([A-Za-z_]+)(: *Flask)? *= *(flask\.)?Flask\('
    unless: [other-program]
# Such a program, a bot for example, may start a web app of another module besides its own work.
other-program:
  - files: [app.py, main.py, server.py]
    unless:
      - files: [app.py, main.py, server.py, wsgi.py]
        pattern: '(Flask|create_app|FastAPI|Starlette|Quart|uvicorn\.run)\(|^from .* import app'
prepares-in-main:
  - files: [app.py, main.py, server.py, run.py, "src/*/*.py"]
    pattern: "^(if __name__|def (main|run)).*(\n([ \t].*)?)*\n[ \t]+([a-z_]+\\.)?(init|create|setup|make|start)[a-z_]*\\(.*(\n([ \t].*)?)*\n[ \t]+app\\.run\\("
    all: [{files: [app.py, main.py, server.py, run.py, "src/*/*.py"], pattern: '^if __name__'}]
drops-tables: [{files: ["*.py", "src/*/*.py", "*.sql", "*/*.sql"], except: not-the-app, pattern: 'drop_all|DROP TABLE|drop table'}]

rules:
  # gunicorn touches a temporary file every second, which would wear out the card.
  - {all: [needs-threads], env: [GUNICORN_CMD_ARGS=--worker-tmp-dir /dev/shm --threads 64]}
  - all: [one-request-at-a-time]
    unless: [{when: processes}]
    note: >-
      as in \p, it serves one request at a time. If it is safe with threads, run:
      ssh covey@PI config APP set GUNICORN_CMD_ARGS=--threads=8
  - {unless: [needs-threads], env: [GUNICORN_CMD_ARGS=--worker-tmp-dir /dev/shm]}
  - files: [app.py, main.py, server.py]
    pattern: '^(from|import) (flask|fastapi|streamlit)([ .,]|$)'
    unless: [{when: processes}, {setting: install}, {files: [requirements.txt, pyproject.toml, Pipfile, setup.py, "requirements/*.txt"]}]
    refuse: '\p needs \2, but no file lists the app''s packages. Where the app works, run "pip freeze > requirements.txt", and commit that file'
  - files: [Procfile]
    pattern: '^[a-z]+:(.*[ &;])?(gunicorn|uvicorn) '
    unless: [{files: [requirements.txt], pattern: '^(gunicorn|uvicorn)', unless: [{setting: install}]}]
    install: '[ -e .venv/bin/\2 ] || pip install \2'
  # These lists install only the dependencies, but a process, a job or "run" may name a command of the app's own package.
  - all: [has-commands, installs-from-list]
    install: pip install --no-deps --use-pep517 --editable . || echo "the commands of the app's package are missing"
  - uses: celery|rq|huey|dramatiq|arq|django.q2?|django.rq
    unless: [has-worker]
    note: >-
      it uses \1, but no worker runs. To add one, run: ssh covey@PI settings APP set "processes.worker='COMMAND'"
  - files: ["*.y*ml", "*.sh", "*.conf", "fly.to*"]
    pattern: '\b(celery [A-Za-z0-9_.:= -]*worker[A-Za-z0-9_.:= -]*)'
    unless: [has-worker]
    note: '\p starts a worker with: \1'
  - all: [django, {files: ["**/urls.py"], except: not-the-app, pattern: '^[^#]*admin\.site\.urls'}]
    note: >-
      for its first administrator, run: ssh covey@PI run APP env DJANGO_SUPERUSER_PASSWORD=PASSWORD
      python \p createsuperuser --noinput --username NAME --email ADDRESS
  - files: ["**/*.py"]
    pattern: '["''](CELERY_BROKER_URL|BROKER_URL)["'']'
    except: not-the-app
    note: '\p reads \1. If the app has no broker yet, run: ssh covey@PI add redis --for APP --as \1'
  - files: ["**/*.py"]
    pattern: '["'']CELERY_RESULT_BACKEND["'']'
    except: not-the-app
    note: '\p reads CELERY_RESULT_BACKEND. To set it, run: ssh covey@PI add redis --for APP --as CELERY_RESULT_BACKEND'
  - files: ["Dockerfile*", "docker/Dockerfile*"]
    pattern: '^FROM .*python:?(3\.1[2-9])'
    when: debian
    note: '\p has Python \1. If the app needs that version, run: ssh covey@PI settings APP set source.version=\1'
  - files: [alembic.ini]
    unless: [{files: [Procfile], pattern: '^release|alembic'}]
    note: >-
      to run its migrations before each new version: ssh covey@PI settings APP set "processes.release='alembic upgrade head'"
  - {files: [requirements.txt, pyproject.toml, Pipfile], pattern: '^[^#]*(git\+|\bgit *= *")', buildPackages: git}
  - {uses: gitpython, packages: git}
  - {uses: pydub|ffmpeg.python, packages: ffmpeg}
  - {uses: pytesseract, packages: tesseract-ocr}
  - {uses: pdf2image, packages: poppler-utils}
  - {uses: pyzbar, packages: python3-zbar} # for its library, whose own name differs on Debian 13
  - {uses: cairosvg|cairocffi, packages: libcairo2}
  - {uses: opencv.python, packages: libgl1}
  - {uses: psycopg2, packages: libpq5, buildPackages: "gcc, libc6-dev, python3-dev, libpq-dev"}
  - {uses: psycopg, packages: libpq5}
  - uses: asyncpg|psycopg
    all: [{uses: sqlalchemy|flask.sqlalchemy|sqlmodel}]
    unless: [{uses: psycopg2|psycopg2.binary}]
    note: >-
      SQLAlchemy takes its driver from DATABASE_URL. If it misses psycopg2, run:
      ssh covey@PI add postgres --for APP --scheme postgresql+\1
  - {uses: mysqlclient, packages: libmariadb3, buildPackages: "gcc, libc6-dev, python3-dev, pkg-config, libmariadb-dev"}
  - {uses: python.ldap, buildPackages: "gcc, libc6-dev, python3-dev, libldap-dev, libsasl2-dev"}
  - {uses: uwsgi, buildPackages: "gcc, libc6-dev, python3-dev"}
  - {uses: python.magic, packages: file}
  - {uses: weasyprint, packages: "libpango-1.0-0, libpangoft2-1.0-0"}
  - {uses: pypandoc, packages: pandoc}
  # PyPI has few wheels for 32 bits. Those of piwheels use Debian's libraries, and the rest is compiled.
  - when: 32-bit
    uses: greenlet|gevent|sqlalchemy|psutil|uvloop|httptools|aiohttp|brotli|regex
    buildPackages: g++, make, python3-dev
  - {when: 32-bit, uses: psycopg2.binary, packages: libpq5, buildPackages: "gcc, libc6-dev, python3-dev, libpq-dev"}
  - when: 32-bit
    uses: cffi|cryptography|argon2.cffi|pynacl|paramiko|weasyprint
    buildPackages: gcc, libc6-dev, python3-dev, libffi-dev
  - when: 32-bit
    uses: pillow|matplotlib|reportlab|weasyprint
    packages: libjpeg62-turbo, libopenjp2-7, libtiff6, libxcb1, libfreetype6, liblcms2-2, libwebpdemux2, libwebpmux3
    buildPackages: gcc, libc6-dev, python3-dev, libjpeg62-turbo-dev, zlib1g-dev, libfreetype-dev
  - when: 32-bit
    uses: numpy|pandas|scipy|matplotlib|scikit.learn
    packages: libopenblas0-pthread, libgfortran5
    buildPackages: g++, python3-dev, pkg-config, ninja-build, libopenblas-dev
  - {when: 32-bit, uses: lxml, packages: libxslt1.1, buildPackages: "gcc, libc6-dev, python3-dev, libxslt1-dev, zlib1g-dev"}
  - when: 32-bit
    uses: numpy|pandas|scipy|matplotlib|scikit.learn
    all: [{when: pinned}]
    note: >-
      warning: piwheels has wheels only for Debian's Python, so a 32-bit Pi compiles \1, which can exceed the build's
      time and memory. Allow Debian's version, or use a 64-bit OS
  - uses: 'psycopg.binary|psycopg *\[[a-z, ]*binary'
    needs64: psycopg's binary package (\p) does not exist for 32 bits; plain psycopg works there
  - {uses: torch|tensorflow|onnxruntime|playwright, needs64: '\1 (\p) does not exist for 32 bits'}

  - files: [uv.lock, poetry.lock, Pipfile.lock]
    all: [{files: [requirements.txt]}]
    note: 'warning: \p is not used, because the app has a requirements.txt too. Delete the one that is out of date'
  - files: [pdm.lock, pylock.toml, environment.yml]
    unless: [{files: [requirements.txt]}]
    note: 'warning: \p is not used. Export it to a requirements.txt'
  - all: [prepares-in-main, drops-tables]
    unless: [{when: processes}]
    note: 'warning: the main block of \p is not run, because it may drop tables. Create them once yourself'
  - files: ["*/settings.py", "*/*/settings.py", "*/settings/*.py"]
    except: not-the-app
    pattern: '^ALLOWED_HOSTS *= *\[[-A-Za-z0-9.,:"''[:space:]]*\] *(#.*)?$'
    unless: [{files: ["*/settings.py", "*/*/settings.py"], pattern: '^ALLOWED_HOSTS.*\.local["'']|ALLOWED_HOSTS(\.| \+)'}]
    build: printf '\nALLOWED_HOSTS += [".local"]\n' >>\p
    note: 'the build adds ".local" to ALLOWED_HOSTS in its copy of \p. Add any other domain to that list yourself'
  # runserver finds static files with these handlers. Hashed names exist only in STATIC_ROOT.
  - all: [django]
    unless: [{files: ["**/*.py"], except: not-the-app, pattern: '^[^#]*(WhiteNoise|ServeStatic|django_(on_)?heroku|dj_static)'}]
    build: |
      for file in $(grep -ls '^application *=' \d/*/[aw]sgi.py \d/*/*/[aw]sgi.py); do cat >>"$file" <<'END'

      def _serve_static_files(application):  # added by Covey
          import os, pathlib, re
          from django.conf import settings
          from django.contrib.staticfiles import finders, handlers
          from django.http import Http404
          from django.views import static
          if not (settings.STATIC_URL or "").strip("/") or "django.contrib.staticfiles" not in settings.INSTALLED_APPS:
              return application
          def is_private(path):
              return re.search("/[.](?![.]/|well-known/)", path) or (
                  re.search("(?i)@PRIVATE@", path) and not re.search("(?i)@EXCEPTIONS@", path))
          class Handler(handlers.ASGIStaticFilesHandler if __file__.endswith("asgi.py") else handlers.StaticFilesHandler):
              def serve(self, request):
                  root = settings.STATIC_ROOT or pathlib.Path(__file__).resolve().parents[1] / "static"
                  path = os.path.normpath("/" + self.file_path(request.path)).lstrip("/")
                  found = finders.find(path) or os.path.join(root, path)
                  top = os.path.realpath(found[:len(found) - len(path)])
                  if is_private("/" + path) or is_private("/" + os.path.relpath(os.path.realpath(found), top)):
                      raise Http404
                  return static.serve(request, os.path.basename(found), os.path.dirname(found))
          return Handler(application)
      application = _serve_static_files(application)
      END
      done
  - files: [Procfile]
    pattern: '^[a-z]+:.* (\./)?manage\.py collectstatic'
    all: [{files: [manage.py]}]
    note: >-
      warning: the build runs collectstatic, so the Procfile need not. Files that it writes again at a start are data,
      which ties the app to one Pi
path: [.venv/bin]
env: [PYTHONUNBUFFERED=1, "FORWARDED_ALLOW_IPS=*"]
inheritEnv: PIP_*, UV_*, POETRY_*, PIPENV_*, DJANGO_SETTINGS_MODULE
caches: [__pycache__, .webassets-cache]
