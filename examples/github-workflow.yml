# Copy to .github/workflows/release.yml. docs/services/pipelines.md explains the role and the variables.
on: { pull_request: {}, push: { branches: [main] } }
permissions: { id-token: write, contents: read }
concurrency: release-${{ github.ref }}
jobs:
  release:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v4
      - run: npm install --global --install-links "${{ vars.ZONEWRIGHT_PACKAGE }}"
      - uses: aws-actions/configure-aws-credentials@v4
        with:
          aws-region: ${{ vars.AWS_REGION }}
          role-to-assume: ${{ vars.AWS_ROLE }}
          role-session-name: ${{ github.event_name }}
      - run: zonewright context login --bucket ${{ vars.ZONEWRIGHT_BUCKET }}
      - run: zonewright service apply services.yml --zone zone01 --plan
      - run: zonewright service apply services.yml --zone zone01 --yes --on-failure roll-back
        if: github.event_name == 'push'
