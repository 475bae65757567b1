control_planes: 1
problems: []
way: nothing
