hosts:
  m1:
    routes:
      proxied:
      - role: admin
        path: /etc/kubernetes/admin.conf
        server: https://10.0.1.2:6443
        error: "Unable to connect to the server: Forbidden"
        proxy: squid:3128
        proxy_from: /etc/environment
problems: [{id: proxy-in-the-way, evidence: /etc/environment}]
way: investigate
