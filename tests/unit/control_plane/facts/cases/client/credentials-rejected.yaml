hosts:
  all: {routes: {direct: {admin: {error: "error: You must be logged in to the server (Unauthorized)"}}}}
problems: [{id: credentials-rejected, severity: fault}]
way: investigate
