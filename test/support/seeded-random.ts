// The simulator's seeded random number generator, for tests.

export { SeededRandom } from '../../src/simulator/world/random.ts';
