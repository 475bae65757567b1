recorded: secure-port-mistyped.json
problems:
- {id: probe-fails, remedy: correct --secure-port=6444}
- {id: endpoint-unreachable, remedy: the API server on m1 listens on port 6444}
way: investigate
