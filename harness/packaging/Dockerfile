# An image with Swelkie and Python, built from the wheels that `build` writes to dist/:
#
#     docker build -t swelkie harness/packaging
#     docker run --rm -v "$PWD:/work" swelkie test -w broadcast --bin ./my_node.py
#
# To add Swelkie to another image: COPY --from=swelkie /usr/local/bin/swelkie /usr/local/bin/
FROM python:3-slim
RUN --mount=source=dist,target=/dist pip install --no-cache-dir --no-index --find-links /dist swelkie
WORKDIR /work
ENTRYPOINT ["swelkie"]
