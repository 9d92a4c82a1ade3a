import { CertCommand, certificateNameArg, issueFlags } from '../../src/cli/cert-command.js';

export default class CertClient extends CertCommand<typeof CertClient> {
  static override summary = 'Create or renew a client certificate';
  static override description =
    'Needed only for nodes that run with --tls-client-auth. It does not select a user, and it ' +
    'never opens the peer port.';
  static override examples = ['<%= config.bin %> cert client billing'];
  static override args = { name: certificateNameArg };
  static override flags = issueFlags(365);

  async run(): Promise<void> {
    const { issueCertificate } = await import('../../src/launcher/certificates.js');
    const request = { ...this.flags, ...this.args };
    await this.printCertificates([await issueCertificate({ ...request, kind: 'client' })]);
  }
}
