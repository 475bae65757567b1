hosts:
  m1:
    logged:
    - service: kube-apiserver
      line: "cacher (moons.a.b): unexpected ListAndWatch error: failed to list: conversion webhook for a.b/v1 failed"
      goes_on: true
  m2:
    logged:
    - {service: kube-apiserver, line: "cacher (pods): unexpected ListAndWatch error: timed out", goes_on: true}
problems: [{id: kind-unreadable, host: m1, severity: fault}]
way: investigate
verdict: [moons.a.b, conversion webhook]
