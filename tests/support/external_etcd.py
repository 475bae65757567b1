"""The hosts of an external etcd, as `init` finds them."""

from tests.support.discovered_hosts import IPS

SERVERS = "--etcd-servers=" + ",".join(f"https://{ip}:2379" for ip in IPS.values())
