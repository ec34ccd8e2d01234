# Nothing here moves `a` until its last migration: a hard rule refuses the first, the second is cancelled, and the
# target's process of the third does not start. A VM that is off is not started by a migration.
name: Migrations that are refused, cancelled, or fail at the target
duration: 20s
cluster: { hosts: 3, guest: process }
vms:
  - { name: a, on: h1, antiAffinity: [x, y], separateRequired: true }
  - { name: b, on: h2, antiAffinity: y }
  - { name: cold, powered: "off" }
steps:
  - { at: 1s, migrate: a, to: h2 }
  - { at: 2s, migrate: cold, to: h3 }
  - { at: 3s, migrate: a, to: h3, bandwidth: 1MiB }
  - { at: 5s, cancelMigration: a }
  - { at: 8s, failStart: a, on: [h3], for: 4s }
  - { at: 8s, migrate: a, to: h3 }
  - { at: 14s, migrate: a }
expect:
  - { at: 1s, refused: migrate, reason: apart from b }
  - { at: 2s, refused: migrate }
  - { at: 14s, vm: a, state: writing, on: [h1] }
  - { at: 20s, vm: a, state: writing, on: [h3] }
  - { at: 20s, apart: [a, b] }
  - { from: 0s, to: 20s, vm: cold, never: running }
  - { counter: migrations, min: 1, max: 1 }
  - { counter: migrationsFailed, min: 2, max: 2 }
  - { counter: restartAttempts, max: 0 }
  - { counter: pauses, max: 0 }
