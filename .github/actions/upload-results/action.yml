name: Upload test results
description: Uploads the node logs and seeds that failed tests have left in test-results/.

inputs:
  name:
    description: The artifact's name, which must be unique among the jobs of a run.
    required: true

runs:
  using: composite
  steps:
    - name: Take over the files of tests that ran as root
      if: runner.os == 'Linux'
      shell: bash
      run: if [ -d test-results ]; then sudo chown -R "$(id -u)" test-results; fi
    - uses: actions/upload-artifact@v4
      with:
        name: ${{ inputs.name }}-attempt-${{ github.run_attempt }}
        path: test-results
        if-no-files-found: ignore
