#!/bin/sh
exec python3 -m gunicorn --pythonpath "$(dirname "$0")" --bind 0.0.0.0:8000 --threads 4 --worker-tmp-dir . app:app
