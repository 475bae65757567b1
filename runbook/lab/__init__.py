"""The lab: throwaway Kubernetes control planes on this machine, to try, test and drill restores on.

Each host is a set of Linux namespaces with an overlay on `/`, its own sshd and host key, real etcd with TLS, and
stand-ins for systemd and containerd (`init`), kubelet, API server, scheduler and controller-manager. All processes of a
lab are in one pid namespace; its first process is the *holder*. All mounts are in the holder's mount namespace, all
links in separate network namespaces. When the holder ends, the kernel removes the whole lab.
"""

lazy from runbook.lab.lab import Lab

__all__ = ["Lab"]
