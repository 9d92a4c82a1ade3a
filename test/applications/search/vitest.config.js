export default {
  // LangGraph's validation suite expects Vitest's globals.
  test: {
    include: ['checkpointer.spec.js'],
    globals: true,
    testTimeout: 60_000,
    hookTimeout: 60_000,
  },
};
