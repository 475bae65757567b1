hosts: {m3: null}
problems:
- {id: host-silent, host: m3}
way: restart
