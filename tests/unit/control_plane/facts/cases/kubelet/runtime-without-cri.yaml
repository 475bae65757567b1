recorded: runtime-without-cri.json
problems:
- {id: runtime-without-cri}
way: investigate
