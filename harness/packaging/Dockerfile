# An image with Swelkie and Python, for x86-64 or ARM. In the root of the repository:
#
#     docker build -t swelkie -f harness/packaging/Dockerfile .
#     docker run --rm -v "$PWD:/work" --user "$(id -u):$(id -g)" \
#         swelkie test -w broadcast --bin ./my_node.py
#
# To add Swelkie to another image: COPY --from=swelkie /usr/local/bin/swelkie /usr/local/bin/

FROM python:3-slim AS base
# PID 1 ignores the signals that it does not handle, so Ctrl-C would not stop every command.
RUN apt-get update && apt-get install --yes --no-install-recommends tini && rm -rf /var/lib/apt/lists/*
# The base image has no .pyc files, and a simulated node does not write any. Each node would have to
# compile every module that it imports. Python's own tests contain files with invalid syntax.
RUN python -m compileall -q -x '/tests?/' /usr/local/lib/python3*
WORKDIR /work
ENTRYPOINT ["tini", "--", "swelkie"]

# The published image, made from the wheels that `build` writes to dist/. They include the licenses
# of the dependencies.
FROM base AS release
RUN --mount=source=harness/packaging/dist,target=/dist \
    pip install --no-cache-dir --no-index --find-links /dist swelkie

# The binary needs a glibc at least as new as that of this stage.
FROM rust:1-slim-bookworm AS compile
RUN --mount=target=/source \
    cargo install --locked --path /source/harness/cli --target-dir /tmp/target --root /swelkie

# The default image, made from source.
FROM base
COPY --from=compile /swelkie/bin/swelkie /usr/local/bin/
