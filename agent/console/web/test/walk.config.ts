import { defineConfig } from 'vitest/config'

// The tests in a browser. Two at a time: one waits while the other draws.
export default defineConfig({
  test: { include: ['test/walk.ts', 'test/real/*.test.ts'], maxWorkers: 2, maxConcurrency: 2, testTimeout: 600000, hookTimeout: 300000 },
})
