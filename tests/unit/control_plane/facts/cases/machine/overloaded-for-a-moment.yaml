overloads: {m2: []}
problems: [{id: host-overloaded, host: m2, severity: risk}]
way: nothing
