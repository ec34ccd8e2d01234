# Restarts of a hung guest are rate-limited. A guest hangs five times in twenty minutes; it runs for minutes each time,
# so none of the failures counts as a quick one.
#
# Expected: it is restarted three times on the same host. Then HA leaves it alone and says so in an event. An hour after
# the first restart it is restarted once more.
name: A guest hangs again and again
duration: 4000s
cluster: { hosts: 3 }
vms: [{ name: web, on: h2 }]
steps:
  - { at: 10s, hangGuest: web }
  - { at: 300s, hangGuest: web }
  - { at: 600s, hangGuest: web }
  - { at: 900s, hangGuest: web }
expect:
  - { at: 240s, vm: web, state: writing, on: [h2] }
  - { at: 800s, vm: web, state: writing, on: [h2] }
  - { from: 890s, to: 3600s, vm: web, never: "off" }
  - { from: 890s, to: 3600s, vm: web, never: waiting }
  - { at: 3999s, vm: web, state: writing, on: [h2] }
  - { counter: restartAttempts, min: 4, max: 4 }
