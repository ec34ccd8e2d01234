# till starts nowhere. Its group gives up after three migrations, and till ends in the error state.
name: A broken member does not drive its group through the whole cluster
duration: 100s
cluster: { hosts: 5 }
vms:
  - { name: shop, on: h1, memory: 128MiB, together: store }
  - { name: till, on: h1, together: store, maxRestarts: 7 }
steps:
  - { at: 1s, failStart: till }
  - { at: 2s, killGuest: till }
expect:
  - { from: 0s, to: 5s, vm: till, never: error }
  - { at: 100s, vm: till, state: error }
  - { at: 100s, vm: shop, state: writing }
  - { counter: migrations, min: 3, max: 3 }
