# A start on a named host fails there. Without a name, up to three hosts launch the guest.
name: A user's start that fails on one host is tried on another
duration: 12s
cluster: { hosts: 4 }
vms:
  - { name: web, powered: off, affinity: { hosts: [h1, h2] } }
  - { name: broken, powered: off, affinity: { hosts: [h1, h2, h3], ranks: { h1: 2, h2: 1 } } }
steps:
  - { at: 0s, failStart: web, on: [h1, h2] }
  - { at: 0s, failStart: broken }
  - { at: 1s, powerOn: web, on: h1 }
  - { at: 4s, powerOn: web, via: h2 }
  - { at: 8s, powerOn: broken }
expect:
  - { at: 1s, refused: powerOn, reason: exited while it was starting }
  - { at: 3s, vm: web, state: "off" }
  - { at: 7s, vm: web, state: writing, on: [h3, h4] }
  - { at: 8s, refused: powerOn, reason: "(tried on h1, h2, h3)" }
