# The three are started at the same moment. `c` waits while h3 is away, and stays there when its guest exits soon after
# the restart, although HA would then prefer another host.
name: A VM rather waits than joins its rivals
duration: 131s
cluster: { hosts: 3 }
vms:
  - {
      name: a,
      powered: "off",
      antiAffinity: x,
      separateRequired: true,
      affinity: { hosts: [h1, h2] },
    }
  - {
      name: b,
      powered: "off",
      antiAffinity: x,
      separateRequired: true,
      affinity: { hosts: [h1, h2] },
    }
  - { name: c, powered: "off", antiAffinity: x, separateRequired: true, affinity: { hosts: [h3] } }
steps:
  - { at: 2s, powerOn: a }
  - { at: 2s, powerOn: b }
  - { at: 2s, powerOn: c }
  - { at: 10s, crash: h3 }
  - { at: 60s, boot: h3 }
  - { at: 80s, killGuest: c }
expect:
  - { at: 9s, vm: "a", state: writing, on: [h1, h2] }
  - { at: 9s, vm: "b", state: writing, on: [h1, h2] }
  - { at: 9s, vm: "c", state: writing, on: [h3] }
  - { at: 9s, apart: "*" }
  - { at: 59s, vm: "c", state: waiting, for: capacity }
  - { from: 11s, to: 59s, vm: "c", never: "running" }
  - { at: 75s, vm: "c", state: writing, on: [h3] }
  - { at: 130s, vm: "c", state: writing, on: [h3] }
  - { counter: restartAttempts, min: 2, max: 2 }
