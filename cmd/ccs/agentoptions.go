package main

// agentOptions lists the attributes that fence agents accept, in RHEL 6 and in current releases.
const agentOptions = `access_key action amttool_path api-type api_path api_type api_version apikey apitimeout apiversion aptpl auth auth-url
auth_url baremetalsolution blade boot_option boto3_debug cacert channel_address cipher cloud cmd_prompt command_prompt
community compute-domain compute_domain connect_retries connect_timeout cookie_file corosync_cmap_path count crn crosscableip
cserver debug debug_file delay devices disable_http_filter disable_ssl disable_timeout domain drac_version earlyexit email
endpoint_type errortimeout esh exec family filter force gnutlscli_path graceful hash hexadecimal_kg hidden_page hmc_version
host_id host_os hostname identity_file identityfile inet4_only inet6_only insecure instance instance_filtering interface
interval ip ip_family ipaddr ipaddress ipmitool_path ipmitool_timeout ipport key key_file key_value kubeconfig lanplus limit
load_on_activate logfile login login_timeout lpan managed method missing_as_off module_name modulename mpathpersist_path msi
multicast_address multicast_interface namespace network-fencing network_fencing no_shared_storage node_name nodename notls
openrc openstack-path openstack_path operation_timeout option page passwd passwd_script password password_script path
ping_count ping_good_count ping_interval ping_maxfail ping_targets ping_timeout plug plug_separator plugzonemap port
port_as_ip power_timeout power_wait powerman_path privlvl project project-domain project-domain-name project-name
project_domain project_domain_name project_name proxy proxyhost proxyport pserver pve_node pve_node_auto quiet ram_role
random_sleep_range read_retries read_timeout readonly record_only redfish-uri redfish_uri region region_name resourceGroup
retries retry_on retrysleep ribcl ribcl_version runonfail runonwarn sbd_path secret_key secure separator serial_device
serial_params serial_port servers serviceaccount session_url sg_persist_path sg_turs_path shell_timeout snmp_auth_prot
snmp_priv_passwd snmp_priv_passwd_script snmp_priv_prot snmp_sec_level snmp_version snmpget_path snmpset_path snmpwalk_path
ssh ssh_options ssh_path ssl ssl_insecure ssl_secure stackdriver-logging stackdriver_logging status_file stonith_status_sleep
store_path suborg subscriptionId sudo sudo_path suppress-errors suppress_errors switch systems-uri systems_uri target
telnet_path tenant-name tenant_name tenantId timeout tls1.0 tlscacert tlscert tlskey token token_file type udpport
use_cookies use_sudo use_uuid user user-domain user-domain-name user_domain user_domain_name username uuid vboxmanage_path
verbose verbose_level vgs_path vmtype vmware_datacenter vmware_type warntimeout zone`
