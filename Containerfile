# An image with runbook and etcd's programs, without anything to build it. Its context is dist/, after `make dist` and
# with etcd's releases unpacked there. No step needs a network. docs/install.md has the commands.

# An image with Python 3.15 and glibc.
ARG PYTHON=docker.io/library/python:3.15-slim

FROM ${PYTHON} AS build
COPY runbook.pyz /tmp/
# The one-file program has all its packages, and lays them out as a virtual environment.
RUN PEX_TOOLS=1 python3 /tmp/runbook.pyz venv --compile /opt/runbook

FROM ${PYTHON}
# The directories with etcd's releases 3.5, 3.6 and 3.7, below the context.
ARG ETCD_3_5
ARG ETCD_3_6
ARG ETCD_3_7
# Which of the three is on PATH.
ARG ETCD=3.6
COPY --chmod=0755 ${ETCD_3_5}/etcd ${ETCD_3_5}/etcdctl ${ETCD_3_5}/etcdutl /opt/etcd/3.5/
COPY --chmod=0755 ${ETCD_3_6}/etcd ${ETCD_3_6}/etcdctl ${ETCD_3_6}/etcdutl /opt/etcd/3.6/
COPY --chmod=0755 ${ETCD_3_7}/etcd ${ETCD_3_7}/etcdctl ${ETCD_3_7}/etcdutl /opt/etcd/3.7/
COPY --from=build /opt/runbook /opt/runbook
ENV PATH=/opt/runbook/bin:/opt/etcd/${ETCD}:$PATH
# Programs that are added later may need the user's name: ssh-keygen does not start without it.
RUN echo 'runbook:x:65532:65532::/nonexistent:/usr/sbin/nologin' >> /etc/passwd
USER 65532:65532
ENTRYPOINT ["runbook"]
