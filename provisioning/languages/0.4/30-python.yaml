name: Python
detect: [{files: [requirements.txt, pyproject.toml, Pipfile, setup.py, app.py, main.py, server.py]}]
unless: [{files: [Procfile], pattern: '^web: *(node|npm|npx|yarn|pnpm|heroku-php[^ ]*)( [^&;]*)?$'}]
toolchain: python
debian12: "3.11"
debian13: "3.13"
version:
  - {files: [.python-version, runtime.txt], pattern: '^(python-)?([0-9.]+)', value: '\2'}
  - {files: [pyproject.toml], pattern: '^(requires-)?python *= *"[>=~^ ]*([0-9.]+)', value: '\2'}
  - {files: [Pipfile], pattern: '^python_version *= *"([0-9.]+)', value: '\1'}
build:
  - - {when: pinned, value: '${download:python}/bin/python3 -m venv .venv'}
    - {value: python3 -m venv .venv, packages: python3, buildPackages: python3-venv}
  - - {value: . .venv/bin/activate}
  - - files: [requirements.txt, pyproject.toml, Pipfile]
      pattern: 'psycopg2([^-]|$)'
      buildPackages: gcc, libc6-dev, libpq-dev, python3-dev
  - - {files: [requirements.txt], value: pip install -r requirements.txt}
    - {files: [uv.lock], value: pip install uv && uv sync --active --frozen --no-dev --inexact}
    - {files: [poetry.lock], value: pip install poetry && poetry install --only main --no-root}
    - {files: [Pipfile], value: pip install pipenv && pipenv install}
    - {files: [pyproject.toml, setup.py], value: pip install .}
  - - files: [manage.py]
      value: python manage.py collectstatic --no-input || echo "collectstatic has failed, so static files may be missing"
web:
  - {files: [Procfile], pattern: '^wsgi: *([A-Za-z0-9_.:]+)', value: 'gunicorn \1', build: pip install gunicorn}
  - files: [manage.py]
    pattern: 'DJANGO_SETTINGS_MODULE., *.([A-Za-z0-9_]+)\.settings'
    value: gunicorn \1.wsgi
    build: pip install gunicorn
  - files: [app.py, main.py, server.py, wsgi.py]
    pattern: '^([A-Za-z_]+) *= *(flask\.)?(Flask|create_app)\('
    value: gunicorn \f:\1
    build: pip install gunicorn
  - files: [app.py, main.py, server.py]
    pattern: '^([A-Za-z_]+) *= *(FastAPI|Starlette)\('
    value: uvicorn \f:\1 --host $HOST --port $PORT
    build: pip install uvicorn
  - {files: [app.py, main.py, server.py], value: python \f.py}
path: [.venv/bin]
env: [PYTHONUNBUFFERED=1, "FORWARDED_ALLOW_IPS=*"]
