name: Python
detect:
  - {files: [requirements.txt, pyproject.toml, Pipfile, setup.py]}
  - {files: [app.py, main.py, server.py], unless: [{all: [node-start], unless: [{when: processes}]}]}
unless: [declared-site, node-process, {files: [Procfile], pattern: '^web: *(vendor/bin/)?heroku-php-'}]
toolchain: python
debian12: "3.11.2"
debian13: "3.13.5"
version:
  - {files: [.python-version, runtime.txt], pattern: '^ *(python-)?([[:alnum:]][[:graph:]]*)', value: '\2'}
  - {files: [.tool-versions], pattern: '^python +([[:graph:]]+)', value: '\1'}
  - {files: [pyproject.toml], pattern: '^(requires-)?python *= *["'']([^"''[:cntrl:]]+)', value: '\2'}
  - {files: [setup.py], pattern: 'python_requires *= *["'']([^"''[:cntrl:]]+)', value: '\1'}
  - {files: [Pipfile], pattern: '^python_(full_)?version *= *["'']([0-9.]+)', value: '\2'}
  - {files: [requirements.txt], pattern: '^[Dd]jango *[=>~]= *6', value: ">=3.12", note: Django 6}
dependencies:
  - {files: [requirements.txt, "requirements/*.txt", Pipfile, pyproject.toml], pattern: '^ *(\1)([^a-z0-9_.-]|$)'}
  - {files: [pyproject.toml, setup.py, Pipfile.lock], pattern: '["''](\1)[^a-z0-9_.-]'}
  - {files: [uv.lock, poetry.lock], pattern: '^name = "(\1)"'}

build:
  # The pinned Python was compiled with clang, and would call that for extensions.
  - - when: pinned
      value: |
        ${download:python}/bin/python3 -m venv .venv
        export CC=gcc CXX=g++
    - {value: python3 -m venv .venv, packages: python3, buildPackages: python3-venv}
  - - value: |
        . .venv/bin/activate
        export MAX_CONCURRENCY=${BUILD_JOBS:-1} CMAKE_BUILD_PARALLEL_LEVEL=${BUILD_JOBS:-1}
  # An installer stays out of the app's venv, where it would change the versions of libraries.
  - - files: [uv.lock, poetry.lock, Pipfile]
      unless: [{files: [requirements.txt]}]
      value: |
        python -m venv "$TMPDIR/tools"
        tools=$TMPDIR/tools/bin
  - - {files: [requirements.txt], value: pip install -r requirements.txt}
    # Only pip asks piwheels, whose wheels have other hashes than those in a lock file.
    - files: [uv.lock]
      when: 32-bit
      value: |
        "$tools/pip" install uv
        "$tools/uv" export --python .venv/bin/python --frozen --no-dev --no-hashes >"$TMPDIR/locked.txt"
        pip install -r "$TMPDIR/locked.txt"
    - files: [uv.lock]
      value: |
        "$tools/pip" install uv
        "$tools/uv" sync --python .venv/bin/python --frozen --no-dev --inexact --compile-bytecode --link-mode copy
    - files: [poetry.lock]
      when: 32-bit
      buildPackages: gcc, libc6-dev, python3-dev, libffi-dev
      value: |
        "$tools/pip" install poetry poetry-plugin-export
        "$tools/poetry" export --only main --without-hashes --output "$TMPDIR/locked.txt"
        pip install -r "$TMPDIR/locked.txt"
    - files: [poetry.lock]
      value: |
        "$tools/pip" install poetry
        "$tools/poetry" install --only main --no-root --compile
    - files: [Pipfile]
      value: |
        "$tools/pip" install pipenv
        [ -f Pipfile.lock ] || "$tools/pipenv" lock
        "$tools/pipenv" requirements >"$TMPDIR/locked.txt"
        pip install -r "$TMPDIR/locked.txt"
    - {files: [pyproject.toml], pattern: '^\[(build-system|project\.scripts|tool\.setuptools)', value: pip install .}
    - {files: [setup.py], value: pip install .}
    # This project is no package, and pip would refuse to make one of several modules.
    - files: [pyproject.toml]
      value: |
        python -c 'import sys, tomllib
        for line in tomllib.load(sys.stdin.buffer).get("project", {}).get("dependencies", []):
            print(line)' <pyproject.toml >"$TMPDIR/listed.txt"
        pip install -r "$TMPDIR/listed.txt"
  # Settings often insist on these variables, which collectstatic does not use.
  - - files: [manage.py]
      value: |
        SECRET_KEY=build DJANGO_SECRET_KEY=build DATABASE_URL=sqlite://:memory: python manage.py collectstatic --no-input ||
          echo "collectstatic has failed, so static files may be missing"

web:
  - {files: [Procfile], pattern: '^wsgi: *([A-Za-z0-9_.:]+)', value: 'gunicorn \1', then: gunicorn}
  - files: [manage.py]
    pattern: 'DJANGO_SETTINGS_MODULE.,[[:space:]]*.([A-Za-z0-9_]+)\.settings'
    value: python manage.py migrate --no-input && gunicorn \1.wsgi
    then: gunicorn
  - all: [flask, {files: [migrations/alembic.ini]}, {uses: flask.migrate}]
    value: flask --app \m:\1 db upgrade && gunicorn --pythonpath src \m:\1
    then: gunicorn
  # gunicorn would skip the main block. So that runs, with Waitress in place of the development server.
  - all: [prepares-in-main, flask]
    unless: [drops-tables]
    build: |
      pip install waitress
      cat >.serve.py <<'END'
      import flask, os, runpy, sys, waitress
      flask.Flask.run = lambda app, *_, **__: waitress.serve(
          app, host=os.environ["HOST"], port=os.environ["PORT"], trusted_proxy="*",
          trusted_proxy_headers="x-forwarded-proto", clear_untrusted_proxy_headers=False)
      sys.path.insert(1, os.path.abspath("src"))
      runpy.run_module(sys.argv.pop(), run_name="__main__", alter_sys=True)
      END
    value: python .serve.py \m
  - {all: [flask], value: 'gunicorn \m:\1 --pythonpath src', then: gunicorn}
  - files: [app.py, main.py, server.py, "*.py", "*/main.py", "*/app.py"]
    except: not-the-app
    pattern: '^([A-Za-z_]+)(: *[A-Za-z]+)? *= *(fastapi\.)?(FastAPI|Starlette|Quart)\('
    unless: [other-program]
    value: uvicorn \m:\1 --host $HOST --port $PORT
    build: pip install uvicorn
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
  - {files: [app.py, main.py, server.py], value: python \f.py}
gunicorn: {build: pip install gunicorn}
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
  - files: [app.py, main.py, server.py]
    pattern: '^(from|import) (flask|fastapi|streamlit)([ .,]|$)'
    unless: [{when: processes}, {files: [requirements.txt, pyproject.toml, Pipfile, setup.py]}]
    refuse: '\p needs \2, but no file lists the app''s packages. Where the app works, run "pip freeze > requirements.txt", and commit that file'
  - {uses: psycopg2, packages: libpq5, buildPackages: "gcc, libc6-dev, python3-dev, libpq-dev"}
  - {uses: psycopg, packages: libpq5}
  - uses: asyncpg|psycopg
    all: [{uses: sqlalchemy|flask.sqlalchemy|sqlmodel}]
    unless: [{uses: psycopg2|psycopg2.binary}]
    note: >-
      SQLAlchemy takes its driver from DATABASE_URL. If it misses psycopg2, run:
      add postgres --for APP --scheme postgresql+\1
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
    note: 'warning: \p is not used. Export it to a requirements.txt'
  - all: [prepares-in-main, drops-tables]
    unless: [{when: processes}]
    note: 'warning: the main block of \p is not run, because it may drop tables. Create them once yourself'
  - files: ["*/settings.py"]
    pattern: '^ALLOWED_HOSTS *= *\[[-A-Za-z0-9.,:"''[:space:]]*\] *(#.*)?$'
    unless: [{files: ["*/settings.py"], pattern: '^ALLOWED_HOSTS.*\.local["'']|ALLOWED_HOSTS(\.| \+)'}]
    build: printf '\nALLOWED_HOSTS += [".local"]\n' >>\p
    note: 'the build adds ".local" to ALLOWED_HOSTS in its copy of \p. Add any other domain to that list yourself'
  - files: [manage.py]
    unless: [{uses: whitenoise|servestatic|django.heroku}]
    note: 'warning: nothing serves Django''s static files. Add WhiteNoise to the app'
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
