import { Flags } from '@oclif/core';
import { CertCommand, certificateNameArg, issueFlags } from '../../src/cli/cert-command.js';

export default class CertNode extends CertCommand<typeof CertNode> {
  static override summary = 'Create or renew a node certificate';
  static override description =
    'The certificate is valid for the given hosts and loopback, and identifies its holder as a ' +
    'node. Running nodes pick up a replaced certificate without a restart. A renewal without ' +
    '--host keeps the hosts.';
  static override examples = [
    '<%= config.bin %> cert node db1 --host db1.example.com --host 10.0.0.1',
    "<%= config.bin %> cert node shared --host '*.rkv.example.com' --force",
  ];
  static override args = { name: certificateNameArg };
  static override flags = {
    ...issueFlags(365),
    host: Flags.string({
      description: 'DNS name, wildcard or IP address at which clients reach the node',
      multiple: true,
      multipleNonGreedy: true,
      delimiter: ',',
    }),
  };

  async run(): Promise<void> {
    const { issueCertificate } = await import('../../src/launcher/certificates.js');
    const request = { ...this.flags, ...this.args, hosts: this.flags.host ?? [] };
    await this.printCertificates([await issueCertificate({ ...request, kind: 'node' })]);
  }
}
