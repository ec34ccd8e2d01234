# Leases hold under the largest clock drift that a scenario allows: the holder's clock is 10% slow and its voters'
# clocks are 10% fast. The safety margin, a quarter of the lease, covers that. h2 is isolated, so its own clock decides
# when it pauses, and the voters' clocks decide when its lock expires.
#
# Expected: `web` is paused on h2 before any voter lets another host take its lock. Drift alone lets no lease lapse:
# `calm` never pauses.
name: Clock drift at the limit
duration: 60s
cluster:
  hosts: 4
  drift: { h2: -10%, h1: 10%, h3: 10%, h4: 10% }
vms:
  - { name: web, count: 2, on: h2, storageHosts: [h1, h3, h4] }
  - { name: calm, on: h3, storageHosts: [h3, h4, h1] }
steps:
  - { at: 20s, isolate: h2, network: both }
  - { at: 40s, heal: all }
expect:
  - { from: 0s, to: 20s, vm: "*", never: paused }
  - { from: 0s, to: 60s, vm: calm, never: paused }
  - { at: 39s, vm: "web-*", state: writing, on: [h1, h3, h4] }
  - { at: 55s, vm: "web-*", state: writing, on: [h1, h3, h4] }
  - { at: 55s, protected: "*" }
  - { vm: "web-*", restartedWithin: 8s }
  - { counter: pauses, min: 2, max: 2 }
  - { counter: resumes, max: 0 }
  - { counter: restartAttemptsFailed, max: 0 }
