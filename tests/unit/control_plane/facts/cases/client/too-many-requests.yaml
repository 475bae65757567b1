hosts:
  m1: {requests: {attempts: {Pod: {error: "Error from server (TooManyRequests): please try again later"}}}}
problems: [{id: request-fails}]
way: investigate
