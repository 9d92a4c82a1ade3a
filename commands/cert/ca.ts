import { CertCommand, issueFlags } from '../../src/cli/cert-command.js';

export default class CertCa extends CertCommand<typeof CertCa> {
  static override summary = 'Create a certificate authority';
  static override description =
    'Writes ca.crt, which nodes and clients need, and ca.key, which only "rkv cert" needs. Anyone ' +
    'with ca.key can join the cluster, so keep it off the nodes.';
  static override examples = ['<%= config.bin %> cert ca --dir certs'];
  static override flags = issueFlags(3650);

  async run(): Promise<void> {
    const { createCa } = await import('../../src/launcher/certificates.js');
    await this.printCertificates([await createCa(this.flags)]);
  }
}
